// Package loopback lets a confined command talk to itself over TCP on the machine's loopback interface, and to
// nothing else there.
//
// Landlock refuses all of the command's own attempts to bind or connect. The supervisor makes these calls in its
// place through a [Guard], on copies of the socket and the address, which the command cannot change.
//
// A Guard is safe for concurrent use.
package loopback
