// Package datagram gives a confined command Unix datagram sockets that reach only each other.
//
// A real one can send to any socket that it can name, and a seccomp filter does not see the address. The
// command therefore gets one end of a connected pair of type SOCK_SEQPACKET, for which the kernel ignores
// addresses. It binds and receives as usual. The supervisor passes each message that has an address to an
// [Exchange], which holds the other ends. A call that goes to the kernel instead reaches nothing.
//
// That is enough for NCCL, whose processes pass descriptors between abstract names. A receiver does not learn
// the sender's name, and a sender never waits.
//
// An Exchange belongs to one goroutine.
package datagram
