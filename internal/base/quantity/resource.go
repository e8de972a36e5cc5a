package quantity

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// GPUs parses a number of whole GPUs or a fraction of one, such as 2 or 0.25, and returns it in
// thousandths. A fraction is rounded down, so that three tasks of 0.3333 fit on one device.
func GPUs(text string) (int, error) {
	n, err := strconv.ParseFloat(text, 64)
	inRange := n >= 1.0/protocol.WholeGPU && n <= protocol.MaxGPUs
	wholeOrPartOfOne := n <= 1 || n == math.Trunc(n)
	if err != nil || !inRange || !wholeOrPartOfOne {
		return 0, fmt.Errorf("must be a number of GPUs from 1 to %d, or a fraction of one such as 0.5, not %q", protocol.MaxGPUs, text)
	}
	return int(n*protocol.WholeGPU + 1e-6), nil
}

// FormatGPUs reverses GPUs.
func FormatGPUs(milli int) string {
	return strconv.FormatFloat(float64(milli)/protocol.WholeGPU, 'f', -1, 64)
}

var resourceName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_./-]*$`)

// builtinResources are the names that users might expect to select a resource with its own setting.
var builtinResources = []string{"cpu", "cpus", "gpu", "gpus", "mem", "memory"}

// Amount parses NAME=N, an amount of a named resource.
func Amount(text string) (protocol.Amount, error) {
	name, value, _ := strings.Cut(text, "=")
	n, err := strconv.Atoi(value)
	switch {
	case !resourceName.MatchString(name) || len(name) > protocol.MaxResourceName || err != nil:
		return protocol.Amount{}, fmt.Errorf("a resource must be NAME=N, such as license=2, not %.80q", text)
	case n < 1 || n > protocol.MaxAmount:
		return protocol.Amount{}, fmt.Errorf("the amount of %s must be from 1 to %d, not %d", name, protocol.MaxAmount, n)
	case slices.Contains(builtinResources, strings.ToLower(name)):
		return protocol.Amount{}, fmt.Errorf("%s is built in and cannot be a named resource", name)
	}
	return protocol.Amount{Name: name, N: n}, nil
}
