package cluster

import (
	"fmt"
	"strconv"
	"strings"
)

// Rate is the speed of a link in bits per second. As a flag it is written as for tc(8), such as
// 20mbit.
type Rate int64

// Units of Rate.
const (
	Kbit Rate = 1000
	Mbit      = 1000 * Kbit
	Gbit      = 1000 * Mbit
)

// Set implements flag.Value.
func (r *Rate) Set(text string) error {
	for suffix, unit := range map[string]Rate{"kbit": Kbit, "mbit": Mbit, "gbit": Gbit} {
		if number, ok := strings.CutSuffix(strings.ToLower(text), suffix); ok {
			if n, err := strconv.ParseUint(number, 10, 31); err == nil && n > 0 {
				*r = Rate(n) * unit
				return nil
			}
		}
	}
	return fmt.Errorf("%q is not a rate such as 20mbit or 1gbit", text)
}

func (r *Rate) String() string { return strconv.FormatInt(int64(*r/Kbit), 10) + "kbit" }

// shape limits a host's link to a rate in each direction, with a token bucket at either end.
func (n *namespaces) shape(host int, rate Rate) error {
	// The bucket holds 4 ms of traffic, which is the longest tick of the kernel's timer, and several
	// frames at any rate. Packets queue for up to 50 ms, as in a home router, and are then dropped.
	burst := max(int64(rate)/8/250, 16<<10)
	tbf := []string{"root", "tbf", "rate", rate.String(), "burst", strconv.FormatInt(burst, 10), "latency", "50ms"}
	for _, end := range [][]string{
		{"-n", n.namespace(host), "qdisc", "add", "dev", hostInterface},
		{"qdisc", "add", "dev", n.veth(host)},
	} {
		if _, err := output("tc", append(end, tbf...)...); err != nil {
			return fmt.Errorf("limiting the link of host %d: %w", host, err)
		}
	}
	return nil
}
