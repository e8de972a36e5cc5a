package pipes

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
)

func start(t *testing.T) (services []*Service, c *clustertest.Mesh) {
	c = clustertest.New(t, clustertest.Config{Members: 2, Setup: func(m *clustertest.Member) { services = append(services, New(m.Cluster, m.Group)) }})
	return services, c
}

func connect(t *testing.T, offering, joining *Service) (name string, near, far io.ReadWriteCloser) {
	t.Helper()
	name, joined, withdraw, err := offering.Offer()
	if err != nil {
		t.Fatal(err)
	}
	defer withdraw()
	if far, err = joining.Join(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	near = <-joined
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return name, near, far
}

func TestPipeCarriesBytesAndIsJoinedOnce(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		s, _ := start(t)
		want := bytes.Repeat([]byte("0123456789"), localWindow/4)
		for where, joining := range map[string]*Service{"local": s[0], "remote": s[1]} {
			name, near, far := connect(t, s[0], joining)
			go func() {
				_, _ = far.Write(want) // the reader checks the result
				_ = far.Close()
			}()
			if got, err := io.ReadAll(near); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: read %d of %d bytes, %v", where, len(got), len(want), err)
			}
			again, err := joining.Join(t.Context(), name)
			if err == nil { // a remote refusal arrives as a reset
				_, err = io.ReadAll(again)
				_ = again.Close()
			}
			if err == nil {
				t.Errorf("%s: a pipe was joined twice", where)
			}
		}
	})
}

func TestJoinErrors(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		s, _ := start(t)
		withdrawn, _, withdraw, err := s[0].Offer()
		if err != nil {
			t.Fatal(err)
		}
		withdraw()
		for name, want := range map[string]error{"": api.ErrInput, withdrawn + "x": api.ErrInput, withdrawn: api.ErrNotFound} {
			if _, err := s[0].Join(t.Context(), name); !errors.Is(err, want) {
				t.Errorf("%q: got %v, want %v", name, err, want)
			}
		}
	})
}

func TestAnOfferIsRenewedUnderItsName(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		s, _ := start(t)
		name, joined, withdraw, err := s[0].Offer()
		for range 2 {
			if err != nil {
				t.Fatal(err)
			}
			for i, service := range s { // it is still offered, and belongs to another node
				if _, _, _, err := service.Renew(name); !errors.Is(err, api.ErrInput) {
					t.Errorf("renewing on node %d: got %v, want ErrInput", i, err)
				}
			}
			far, joinErr := s[1].Join(t.Context(), name)
			if joinErr != nil {
				t.Fatal(joinErr)
			}
			_, _ = (<-joined).Close(), far.Close()
			earlier := withdraw
			_, joined, withdraw, err = s[0].Renew(name)
			earlier() // must leave the new offer alone
		}
	})
}
