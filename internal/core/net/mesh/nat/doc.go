// Package nat makes a node reachable from behind a NAT.
//
// The [Service] asks members to dial back. If some cannot, it advertises members through which it can
// be reached, and then tries to replace relayed connections by direct dials and hole punching. A
// replaced connection is closed once it carries no work. The Service also maps ports with UPnP and
// NAT-PMP, and runs the node's relay server. [NewSockets] provides the sockets that hole punching needs.
//
// Call [New], then Run, and call Close after Run has returned. The other methods are safe for
// concurrent use, and may be called on a nil Service.
package nat
