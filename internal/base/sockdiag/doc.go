// Package sockdiag lists the TCP listeners of this process's network on Linux; see sock_diag(7). Reading
// /proc/net/tcp would take milliseconds, because that also walks the table of connections.
//
// Its functions are safe for concurrent use.
package sockdiag
