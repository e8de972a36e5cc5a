package account

import (
	"sync"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// TestCopiesStopAtTheReserveOfTheDisk has many writers on a disk that shows a write only when it is done.
func TestCopiesStopAtTheReserveOfTheDisk(t *testing.T) {
	var mu sync.Mutex
	free := int64(4000)
	a := Accountant{DiskFree: func() (int64, error) {
		mu.Lock()
		defer mu.Unlock()
		return free, nil
	}}
	write := func() error {
		mu.Lock()
		defer mu.Unlock()
		free -= 100
		return nil
	}
	var writers sync.WaitGroup
	for range 16 {
		writers.Go(func() {
			for a.Admit(WithClass(t.Context(), protocol.SpaceCopy), 100, write) == nil {
			}
		})
	}
	writers.Wait()
	if st := a.statement(); st.Free < st.Reserve() || st.Used+st.Free != 4000 || st.Used == 0 {
		t.Errorf("the copies have left %+v, with a reserve of %d", st.Balance, st.Reserve())
	}
	if err := a.Admit(t.Context(), 1000, write); err != nil {
		t.Errorf("a write does not get the reserve: %v", err)
	}
}
