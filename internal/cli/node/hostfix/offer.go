package hostfix

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/base/cause"
)

// Offer prints the machine's fixes, and then applies them if consent returns true. A fix that fails does
// not keep the others from being applied. Offer returns an error if any problem remains.
func (m Machine) Offer(ctx context.Context, out io.Writer, consent func() bool) error {
	fixes, err := m.Plan(ctx)
	if err != nil {
		return err
	}
	if len(fixes) == 0 {
		_, err := fmt.Fprintln(out, "nothing to change for AppArmor, lingering or nvidia-uvm; meshnode doctor names any other obstacles")
		return err
	}

	for _, fix := range fixes {
		if _, err := fmt.Fprintln(out, fix); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(fixes, Fix.Automatic) && !consent() {
		return cause.WithHint(errors.New("nothing was changed"), "to apply these changes, add --yes")
	}

	var remaining []error
	for _, fix := range fixes {
		if !fix.Automatic() {
			remaining = append(remaining, errors.New("not fixed: "+fix.Problem))
		} else if err := m.Apply(ctx, fix); err != nil {
			remaining = append(remaining, err)
		} else {
			fmt.Fprintln(out, "fixed:", fix.Problem)
		}
	}
	return errors.Join(remaining...)
}
