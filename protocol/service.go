package protocol

import (
	"errors"
	"fmt"
)

// MaxReplicas limits the copies of a service.
const MaxReplicas = 256

// Service makes a job's scripts replicas, which are restarted whenever they end.
type Service struct {
	// Min and Max bound the number of replicas, which follows the open requests.
	Min int `cbor:"1,keyasint,omitempty" json:"min"`
	Max int `cbor:"2,keyasint" json:"max"`
	// Ready is the path of an HTTP check. Without one, a replica is ready when its port accepts connections.
	Ready string `cbor:"3,keyasint,omitempty" json:"ready,omitempty"`
	// Replaces is the service that ends once this one is ready.
	Replaces CID `cbor:"4,keyasint,omitzero" json:"replaces,omitempty"`
}

func (m *Manifest) checkService() error {
	switch s := m.Service; {
	case s == Service{}:
		return nil
	case !inRange(s.Max, 1, MaxReplicas) || !inRange(s.Min, 0, s.Max):
		return fmt.Errorf("a service may have up to %d replicas, not %d to %d", MaxReplicas, s.Min, s.Max)
	case !m.Policy.Script || m.Access.Port == 0:
		return errors.New("a service must be a script with a port")
	}
	return nil
}
