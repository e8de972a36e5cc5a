package nodeapi

import (
	"context"
	"net/http"

	"github.com/meshnode/meshnode/internal/core/data/register"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// handleRegisters serves the existing registers whose IDs pass check.
func handleRegisters(mux *http.ServeMux, registers *register.Service, check func(id string) error) {
	route.ReadRegister.Handle(mux, func(ctx context.Context, q route.Register) (r route.Register, err error) {
		if err = check(q.ID); err == nil {
			r.Version, r.Value, err = registers.Read(ctx, q.ID)
		}
		return r, err
	})
	route.SwapRegister.Handle(mux, func(ctx context.Context, q route.Register) (r route.Register, err error) {
		if err = check(q.ID); err == nil {
			r.Version, err = registers.Swap(ctx, q.ID, q.Version, q.Value)
		}
		return r, err
	})
	route.DeleteRegister.Handle(mux, func(ctx context.Context, q route.Register) error {
		if err := check(q.ID); err != nil {
			return err
		}
		return registers.Delete(ctx, q.ID)
	})
}
