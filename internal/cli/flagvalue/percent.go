package flagvalue

import "github.com/meshnode/meshnode/internal/quantity"

// Percent is a share from 0 to 1 that is written as a percentage.
type Percent float64

// Set implements pflag.Value.
func (p *Percent) Set(text string) error {
	share, err := quantity.ParsePercent(text)
	*p = Percent(share)
	return err
}

// String implements pflag.Value.
func (p *Percent) String() string {
	if *p == 0 {
		return ""
	}
	return quantity.FormatPercent(float64(*p))
}

// Type implements pflag.Value.
func (*Percent) Type() string { return "percent" }
