package protocol

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// MaxReplicas limits the copies of a service, and MaxReplaced the earlier versions that an update ends.
const (
	MaxReplicas = 256
	MaxReplaced = 16
)

// CauseReplaced is the cause with which a service ends once its successor is ready. It is no failure.
const CauseReplaced Cause = "replaced"

// Service makes a job's scripts replicas, which are restarted whenever they end.
type Service struct {
	// Min and Max bound the number of replicas, which follows the open requests.
	Min int `cbor:"1,keyasint,omitempty" json:"min"`
	Max int `cbor:"2,keyasint" json:"max"`
	// Ready is the path of an HTTP check. Without one, a replica is ready when its port accepts connections.
	Ready string `cbor:"3,keyasint,omitempty" json:"ready,omitempty"`
	// Replaces lists the services that end once this one is ready, newest first.
	Replaces []CID `cbor:"4,keyasint,omitempty" json:"replaces,omitempty"`
	// PerReplica is the number of open requests for each replica, Startup limits the time that one takes to get
	// ready, and Idle is how long one is kept after it was last needed. Zero selects 4, 15 minutes and 1 minute.
	PerReplica int           `cbor:"5,keyasint,omitempty" json:"per_replica,omitempty"`
	Startup    time.Duration `cbor:"6,keyasint,omitempty" json:"startup_ns,omitempty"`
	Idle       time.Duration `cbor:"7,keyasint,omitempty" json:"idle_ns,omitempty"`
	// Sticky makes balancers keep each client with one replica: by a cookie if Ready is set, or else by its address.
	Sticky bool `cbor:"8,keyasint,omitempty" json:"sticky,omitempty"`
	// FormerOwners lists the removed members from which admins have taken the service over, newest first. The
	// submitter's node sets it, and it counts only if that is an admin.
	FormerOwners []peer.ID `cbor:"9,keyasint,omitempty" json:"-"`
}

// IsZero reports whether the job is not a service.
func (s Service) IsZero() bool { return s.Min == 0 && s.Max == 0 }

// Tasks returns the number of the job's scripts. Each replica has a spare one for its replacement.
func (s Service) Tasks() int { return 2 * s.Max }

func (m *Manifest) checkService() error {
	switch s := m.Service; {
	case s.IsZero():
		return nil
	case !inRange(s.Max, 1, MaxReplicas) || !inRange(s.Min, 0, s.Max):
		return fmt.Errorf("a service may have up to %d replicas, not %d to %d", MaxReplicas, s.Min, s.Max)
	case !m.Policy.Script || m.Access.Port == 0:
		return errors.New("a service must be a script with a port")
	case len(m.Stages) == 0 || m.Stages[0].Tasks != s.Tasks():
		return fmt.Errorf("a service of up to %d replicas must have %d tasks", s.Max, s.Tasks())
	case s.Ready != "" && !strings.HasPrefix(s.Ready, "/"), len(s.Ready) > MaxName:
		return fmt.Errorf("the path of a check must start with a slash, and have at most %d bytes", MaxName)
	case len(s.Replaces) > MaxReplaced || !allDefined(s.Replaces):
		return fmt.Errorf("a service may replace at most %d others, and each needs an ID", MaxReplaced)
	case !peersBounded(s.FormerOwners, MaxReplaced):
		return fmt.Errorf("a service may have at most %d former owners, and each needs an ID", MaxReplaced)
	case s.PerReplica < 0 || s.Startup < 0 || s.Idle < 0:
		return errors.New("the requests and times of a service must not be negative")
	}
	return nil
}

// ReplicaState is the state of a replica on its worker.
type ReplicaState string

// The states of a replica.
const (
	ReplicaStarting ReplicaState = "starting" // it has not passed a check yet
	ReplicaReady    ReplicaState = "ready"
	ReplicaUnready  ReplicaState = "unready"  // it was ready, and does not answer now
	ReplicaLeaving  ReplicaState = "leaving"  // only in a Claim: it serves, but its node is paused or drained
	ReplicaDraining ReplicaState = "draining" // it finishes its open requests, and then ends
)

// The states of a replica whose check is overdue. Only balancers that ask for them see these.
const (
	ReplicaBusy ReplicaState = "busy" // it delivers answers to its clients
	ReplicaLate ReplicaState = "late" // it delivers nothing, so it is frozen or has only long requests
)

// Coarse returns the state as coordinators and users see it, and as every release understands it.
func (s ReplicaState) Coarse() ReplicaState {
	switch s {
	case ReplicaBusy:
		return ReplicaReady
	case ReplicaLate:
		return ReplicaUnready
	}
	return s
}

// Replica is a running task of a service.
type Replica struct {
	_     struct{} `cbor:",toarray"`
	Index int
	State ReplicaState
}

// ReplicasBounded reports whether an honest node could have listed these replicas of one service.
func ReplicasBounded(list []Replica) bool {
	malformed := func(r Replica) bool { return !inRange(r.Index, 0, 2*MaxReplicas-1) || len(r.State) > MaxName }
	return len(list) <= 2*MaxReplicas && !slices.ContainsFunc(list, malformed)
}

// ServiceState is one node's view of a service; see api.ServiceStatus.
type ServiceState struct {
	Min       int  `cbor:"1,keyasint,omitempty"`
	Max       int  `cbor:"2,keyasint,omitempty"`
	Wanted    int  `cbor:"3,keyasint,omitempty"`
	Running   int  `cbor:"4,keyasint,omitempty"`
	Ready     int  `cbor:"5,keyasint,omitempty"`
	Restarts  int  `cbor:"6,keyasint,omitempty"`
	CrashLoop bool `cbor:"7,keyasint,omitempty"`
	Successor CID  `cbor:"8,keyasint,omitzero"`
	Current   bool `cbor:"9,keyasint,omitempty"` // it is the view of the active coordinator
	// FixedPort means that two of its replicas cannot run on a node whose ports they would share.
	FixedPort bool `cbor:"10,keyasint,omitempty"`
	// FlexiblePort means that two have been ready on such a node.
	FlexiblePort bool `cbor:"11,keyasint,omitempty"`
	// LoopBegan is the time of the first exit of a crash loop, which identifies it. Earlier releases omit it.
	LoopBegan time.Time `cbor:"40,keyasint,omitzero"`
	// DownSince is when the service lost its last replica, or first wanted one, if it has now had none for a minute
	// or more. It is zero in a crash loop, and while another version serves.
	DownSince time.Time `cbor:"160,keyasint,omitzero"`
}

func (s *ServiceState) bounded() bool {
	if s == nil {
		return true
	}
	return noneNegative(s.Min, s.Max, s.Wanted, s.Running, s.Ready, s.Restarts) && timeBounded(s.LoopBegan) && timeBounded(s.DownSince)
}
