package jobfile

import (
	"cmp"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/protocol"
)

// job parses the top-level mapping.
func (r *reader) job(root *yaml.Node, o Options) (spec api.JobSpec) {
	var stages, in *yaml.Node
	packed := false
	parts := 0
	fields := []field{
		{"name", func(n *yaml.Node) { spec.Name, _ = r.text(n, "name") }},
		{"in", func(n *yaml.Node) { in = n }},
		{"stages", func(n *yaml.Node) { stages = n }},
		{"files", func(n *yaml.Node) { spec.Files = r.files(n) }},
		{"env", func(n *yaml.Node) { spec.Env = r.env(n) }},
		{"secrets", func(n *yaml.Node) { spec.Secrets = r.secrets(n) }},
		{"partitions", func(n *yaml.Node) { parts = r.partitions(n) }},
		{"compress", func(n *yaml.Node) { packed = r.flag(n, "compress") }},
		{"output", func(n *yaml.Node) {
			if choose(r, n, "output", "lines", "csv") == "csv" {
				r.csvOutput = n
			}
		}},
		{"policy", func(n *yaml.Node) { spec.Policy = r.policy(n) }},
		{"require", func(n *yaml.Node) { spec.Require = r.require(n) }},
		{"mode", func(n *yaml.Node) { spec.Mode = choose(r, n, "mode", protocol.Strict, protocol.Provenance) }},
		{"copies", func(n *yaml.Node) { spec.Copies = int(r.number(n, "copies", 1, protocol.MaxCopies)) }},
		{"expire", func(n *yaml.Node) { spec.Expire = r.period(n, "expire") }},
		{"keep", func(n *yaml.Node) { spec.Keep = r.period(n, "keep") }},
		{"log_limit", func(n *yaml.Node) { spec.LogLimit = r.size(n, "log_limit") }},
		{"memory", func(n *yaml.Node) { spec.Memory = r.size(n, "memory") }},
		{"output_limit", func(n *yaml.Node) { spec.Output = r.size(n, "output_limit") }},
		{"split", func(n *yaml.Node) { spec.Split = r.size(n, "split") }},
		{"timeout", func(n *yaml.Node) { spec.Timeout = r.period(n, "timeout") }},
	}
	r.mapping(root, "a job", fields, jobAdvice)
	r.parts = cmp.Or(r.parts, parts)
	r.split = cmp.Or(o.Split, spec.Split)
	r.memory = spec.Memory
	all := r.input(in, o.Inputs)
	if stages == nil {
		if follow(root).Kind == yaml.MappingNode {
			r.fail(root, "the job has no stages: list them under stages:")
		}
		return spec
	}
	spec.Stages = r.stages(stages, all)
	for i := range spec.Stages {
		spec.Stages[i].Packed = packed && spec.Stages[i].Partitions > 0
	}
	return spec
}

// jobAdvice returns a hint for a stage field that appears at the top level.
func jobAdvice(name string) string {
	if _, is := verbs[name]; is || name == "steps" || name == "from" {
		return "it belongs to a stage, under stages:"
	}
	return ""
}

// files parses the files that are shipped with the programs.
func (r *reader) files(n *yaml.Node) (out []string) {
	seen := map[string]bool{}
	for _, i := range r.list(n, "files") {
		for _, path := range r.expand(i, "files") {
			if base := filepath.Base(location.Redact(path)); seen[base] {
				r.fail(i.node, "two files are named %s, but all files share the task's directory", base)
			} else {
				seen[base] = true
				out = append(out, path)
			}
		}
	}
	return out
}

// expand returns the paths that match a path or pattern, and reports an error if nothing matches.
func (r *reader) expand(i item, what string) []string {
	path := r.path(i.text)
	if i.text == "" {
		r.fail(i.node, "an item of %s is empty", what)
		return nil
	}
	if r.takesURL(i.text) {
		return []string{i.text}
	}
	if err := location.Check(i.text); err != nil {
		r.fail(i.node, "%s: %v", what, err)
		return nil
	}
	if _, err := r.disk.Size(path); err == nil || !isPattern(i.text) {
		if err != nil {
			r.fail(i.node, "%s: %s does not exist", what, path)
		}
		return []string{path}
	}
	paths, err := r.disk.Glob(path)
	switch {
	case err != nil:
		r.fail(i.node, "%s: the pattern %q is malformed: %v", what, i.text, err)
	case len(paths) == 0:
		r.fail(i.node, "%s: nothing matches %s", what, path)
	case len(paths) > maxItems:
		r.fail(i.node, "%s: %s matches %d paths, but the limit is %d: name their directory instead", what, path, len(paths), maxItems)
		return nil
	}
	if err := credfile.RefuseMatches(paths); err != nil {
		r.fail(i.node, "%s: %v", what, err)
	}
	return paths
}

var variableName = regexp.MustCompile(`^[A-Za-z_][\w.-]*$`)

// env parses variables, as a mapping or a list of NAME=VALUE. A variable without a value is copied
// from the current environment.
func (r *reader) env(n *yaml.Node) (out []string) {
	size := 0
	add := func(at *yaml.Node, name, value string, has bool) {
		if !has {
			if value, has = r.lookup(name); !has {
				r.fail(at, "env: %s has no value and is not set in the current environment", name)
				return
			}
		}
		switch {
		case !variableName.MatchString(name):
			r.fail(at, "env: invalid variable name %.60q: use letters, digits and _ . -", name)
		case strings.HasPrefix(name, "MESHNODE_"):
			r.fail(at, "env: names that begin with MESHNODE_ are reserved: %s", name)
		case slices.ContainsFunc(out, func(e string) bool { return strings.HasPrefix(e, name+"=") }):
			r.fail(at, "env: %s is set twice", name)
		default:
			out = append(out, name+"="+value)
			size += len(name) + 1 + len(value)
		}
	}
	if m := follow(n); m.Kind == yaml.MappingNode {
		for i := 0; i+1 < min(len(m.Content), 2*maxItems); i += 2 {
			value := ""
			has := !isNull(m.Content[i+1])
			if has {
				value, _ = r.text(m.Content[i+1], "the value of a variable")
			}
			add(m.Content[i], follow(m.Content[i]).Value, value, has)
		}
	} else {
		for _, i := range r.list(n, "env") {
			name, value, has := strings.Cut(i.text, "=")
			add(i.node, name, value, has)
		}
	}
	if len(out) > protocol.MaxEnv || size > protocol.MaxEnvBytes {
		r.fail(n, "env has %d variables of %d bytes, but the limits are %d and %d bytes: ship the rest in a file, under files:",
			len(out), size, protocol.MaxEnv, protocol.MaxEnvBytes)
	}
	return out
}

// secrets parses a list of the names of secrets.
func (r *reader) secrets(n *yaml.Node) (names []string) {
	for _, i := range r.list(n, "secrets") {
		if err := protocol.CheckSecretName(i.text); err != nil {
			r.fail(i.node, "secrets: %v", err)
		}
		names = append(names, i.text)
	}
	return names
}

func (r *reader) policy(n *yaml.Node) (p protocol.Policy) {
	seen := r.mapping(n, "policy", []field{
		{"strategy", func(n *yaml.Node) { p.Strategy = choose(r, n, "strategy", protocol.Strategies()...) }},
		{"queue", func(n *yaml.Node) { p.Queue = choose(r, n, "queue", protocol.Queues()...) }},
		{"priority", func(n *yaml.Node) {
			p.Priority = int(r.number(n, "priority", -protocol.MaxPriority, protocol.MaxPriority))
		}},
		{"retries", func(n *yaml.Node) { p.Retries = int(r.number(n, "retries", 1, protocol.MaxRetries)) }},
		{"verify", func(n *yaml.Node) { p.Verify = int(r.number(n, "verify", 2, protocol.MaxVerify)) }},
		{"spot_check", func(n *yaml.Node) { p.SpotCheck = scalar(r, n, "spot_check", quantity.ParsePercent) }},
	}, nil)
	if p.Verify != 0 && p.SpotCheck != 0 {
		r.fail(seen["spot_check"], "verify already checks every task; remove verify or spot_check")
	}
	key := seen["priority"]
	switch {
	case key == nil:
	case p.Queue == "":
		p.Queue = protocol.ByPriority
	case p.Queue != protocol.ByPriority:
		r.fail(key, "priority has no effect with queue: %s; remove one of the two, or use queue: %s", p.Queue, protocol.ByPriority)
	}
	return p
}

func (r *reader) require(n *yaml.Node) (q protocol.Require) {
	r.mapping(n, "require", []field{
		{"cpu", func(n *yaml.Node) { q.Cores = int(r.number(n, "cpu", 1, protocol.MaxCores)) }},
		{"memory", func(n *yaml.Node) { q.Memory = r.size(n, "memory") }},
		{"gpu", func(n *yaml.Node) { q.MilliGPUs = r.gpus(n) }},
		{"gpu_memory", func(n *yaml.Node) { q.GPUMemory = r.size(n, "gpu_memory") }},
		{"resources", func(n *yaml.Node) { q.Resources = r.resources(n) }},
		{"nodes", func(n *yaml.Node) { q.Nodes = r.nodes(n) }},
		{"network", func(n *yaml.Node) { q.Network = r.flag(n, "network") }},
		{"mounts", func(n *yaml.Node) { q.Mounts = r.mounts(n) }},
		{"labels", func(n *yaml.Node) {
			for _, i := range r.list(n, "labels") {
				if err := api.CheckLabel(i.text); err != nil {
					r.fail(i.node, "labels: %s", strings.TrimPrefix(err.Error(), api.ErrInput.Error()+": "))
				}
				q.Labels = append(q.Labels, i.text)
			}
			if len(q.Labels) > protocol.MaxLabels {
				r.fail(n, "labels has %d items, but the limit is %d", len(q.Labels), protocol.MaxLabels)
			}
		}},
	}, nil)
	return q
}

func (r *reader) mounts(n *yaml.Node) (mounts []protocol.Mount) {
	for _, i := range r.list(n, "mounts") {
		m, err := api.ParseMount(i.text)
		if err != nil {
			r.fail(i.node, "mounts: %v", err)
			continue
		}
		mounts = append(mounts, m)
	}
	if err := api.CheckMounts(mounts); err != nil {
		r.fail(n, "mounts: %v", err)
	}
	return mounts
}

// positive parses an integer of at least 1.
func (r *reader) positive(n *yaml.Node, what string) int64 {
	return r.number(n, what, 1, math.MaxInt64)
}

// gpus parses a number of GPUs or a fraction of one, and returns it in thousandths.
func (r *reader) gpus(n *yaml.Node) int {
	text, ok := r.text(n, "gpu")
	milli, err := quantity.GPUs(text)
	if ok && err != nil {
		r.fail(n, "gpu %v", err)
	}
	return milli
}

// resources parses a mapping from the names of resources to amounts.
func (r *reader) resources(n *yaml.Node) (out []protocol.Amount) {
	m := follow(n)
	if m.Kind != yaml.MappingNode || len(m.Content) > 2*protocol.MaxResources {
		r.fail(n, "resources must map at most %d names to amounts, as in {license: 1}", protocol.MaxResources)
		return nil
	}
	for i := 0; i+1 < len(m.Content); i += 2 {
		key := m.Content[i]
		a, err := quantity.Amount(follow(key).Value + "=" + follow(m.Content[i+1]).Value)
		switch {
		case err != nil:
			r.fail(key, "resources: %v", err)
		case slices.ContainsFunc(out, func(b protocol.Amount) bool { return b.Name == a.Name }):
			r.fail(key, "resources: %s is set twice", a.Name)
		default:
			out = append(out, a)
		}
	}
	return out
}

// nodes parses a list of node names or IDs.
func (r *reader) nodes(n *yaml.Node) (out []string) {
	for _, i := range r.list(n, "nodes") {
		if i.text == "" || len(i.text) > protocol.MaxName {
			r.fail(i.node, "an item of nodes must be the name or ID of a node")
		}
		out = append(out, i.text)
	}
	if len(out) > protocol.MaxLabels {
		r.fail(n, "nodes has %d items, but the limit is %d", len(out), protocol.MaxLabels)
	}
	return out
}
