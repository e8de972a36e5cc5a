package flagvalue

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

// Requirement is the value of --require: a list of KEY=VALUE, in any order. The flag may be
// repeated.
type Requirement protocol.Require

const requirementSyntax = "must be a comma-separated list of cpu=N, mem=SIZE and label=NAME[=VALUE]; the other keys are gpu, gpu-mem, resource and node"

func (r *Requirement) Set(text string) error {
	for part := range strings.SplitSeq(text, ",") {
		key, value, found := strings.Cut(strings.TrimSpace(part), "=")
		if !found {
			return errors.New(requirementSyntax)
		}
		if err := r.add(key, value); err != nil {
			return err
		}
	}
	return nil
}

func (r *Requirement) add(key, value string) error {
	switch key {
	case "cpu":
		n, err := strconv.Atoi(value)
		if err != nil || n < 1 || n > protocol.MaxCores {
			return fmt.Errorf("cpu must be a number of slots from 1 to %d, not %q", protocol.MaxCores, value)
		}
		return setOnce(&r.Cores, n, key)
	case "mem", "gpu-mem":
		n, err := quantity.Bytes(value)
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		if key == "mem" {
			return setOnce(&r.Memory, n, key)
		}
		return setOnce(&r.GPUMemory, n, key)
	case "gpu":
		n, err := quantity.GPUs(value)
		if err != nil {
			return fmt.Errorf("gpu %w", err)
		}
		return setOnce(&r.MilliGPUs, n, key)
	case "resource":
		return (*Amounts)(&r.Resources).Set(value)
	case "node":
		if value == "" || len(value) > protocol.MaxName {
			return fmt.Errorf("node must be the name or ID of a node, not %.80q", value)
		}
		if len(r.Nodes) == protocol.MaxLabels {
			return fmt.Errorf("more than %d nodes", protocol.MaxLabels)
		}
		r.Nodes = append(r.Nodes, value)
	case "label":
		if err := api.CheckLabel(value); err != nil {
			return err
		}
		if len(r.Labels) == protocol.MaxLabels {
			return fmt.Errorf("more than %d labels", protocol.MaxLabels)
		}
		r.Labels = append(r.Labels, value)
	default:
		return errors.New(requirementSyntax)
	}
	return nil
}

func setOnce[T int | int64](to *T, n T, key string) error {
	if *to != 0 {
		return errors.New(key + " is given twice")
	}
	*to = n
	return nil
}

func (r *Requirement) Type() string { return "needs" }

func (r *Requirement) String() string {
	var parts []string
	if r.Cores > 0 {
		parts = append(parts, "cpu="+strconv.Itoa(r.Cores))
	}
	if r.Memory > 0 {
		parts = append(parts, "mem="+quantity.ExactBytes(r.Memory))
	}
	if r.MilliGPUs > 0 {
		parts = append(parts, "gpu="+quantity.FormatGPUs(r.MilliGPUs))
	}
	if r.GPUMemory > 0 {
		parts = append(parts, "gpu-mem="+quantity.ExactBytes(r.GPUMemory))
	}
	for _, a := range (*Amounts)(&r.Resources).GetSlice() {
		parts = append(parts, "resource="+a)
	}
	for _, n := range r.Nodes {
		parts = append(parts, "node="+n)
	}
	for _, l := range r.Labels {
		parts = append(parts, "label="+l)
	}
	return strings.Join(parts, ",")
}

// RequirementPart is a flag that sets one key of a Requirement, as --gpus sets gpu.
type RequirementPart struct {
	Of   *Requirement
	Key  string
	Kind string // names the value in help texts
}

func (p RequirementPart) Set(text string) error { return p.Of.add(p.Key, text) }
func (p RequirementPart) Type() string          { return p.Kind }
func (p RequirementPart) String() string        { return "" }

// Amounts is the value of --resource NAME=N. The flag may be repeated.
type Amounts []protocol.Amount

func (a *Amounts) Set(text string) error {
	amount, err := quantity.Amount(text)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(*a, func(x protocol.Amount) bool { return x.Name == amount.Name }):
		return fmt.Errorf("the resource %s is given twice", amount.Name)
	case len(*a) == protocol.MaxResources:
		return fmt.Errorf("more than %d resources", protocol.MaxResources)
	}
	*a = append(*a, amount)
	return nil
}

func (a *Amounts) Type() string   { return "name=n" }
func (a *Amounts) String() string { return strings.Join(a.GetSlice(), ",") }

// GetSlice returns one text for each amount, which lets config.yaml hold a list.
func (a *Amounts) GetSlice() []string {
	return render.Map(*a, func(x protocol.Amount) string { return fmt.Sprintf("%s=%d", x.Name, x.N) })
}
