package attach

import (
	"context"
	"net/netip"
	"slices"

	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
)

// Ports returns the ports with which Dial reaches a listener of the command, in ascending order.
func (t *Task) Ports(ctx context.Context) ([]int, error) {
	socket, answer, err := t.ask(ctx, request{ListPorts: true}, nil)
	if err != nil {
		return nil, err
	}
	socket.Close()
	return answer.Ports, nil
}

func (s *Server) servePorts(socket fdsocket.Socket) error {
	ports, err := s.dialer.ports()
	if err != nil {
		return err
	}
	_ = send(socket, reply{Ports: ports}) // the node may have given up
	return nil
}

// ports returns the arguments with which dial succeeds.
func (d *dialer) ports() (ports []int, err error) {
	own := ownInodes()
	if len(own) == 0 {
		return nil, nil
	}
	listeners, err := listenersOn(d.addresses())
	for inode, port := range listeners {
		switch {
		case !own[inode]:
		case port == d.Local:
			ports = append(ports, d.Port)
		case port != d.Port: // that number leads to Local
			ports = append(ports, port)
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports), err
}

// addresses returns those on which the command can be reached, in the order in which to try them.
func (d *dialer) addresses() []netip.Addr {
	if d.Address.IsValid() {
		return append(slices.Clip(loopbacks), d.Address)
	}
	return loopbacks
}
