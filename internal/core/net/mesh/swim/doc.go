// Package swim runs the SWIM failure detector, hashicorp/memberlist, over libp2p streams, and
// reports its verdicts to a view. It also spreads admissions and farewells in the detector's
// packets.
//
// Memberlist has one fixed interval, so it runs slowly, which keeps an idle node quiet. The
// package's own prober takes a member through the same steps within about a second, but only
// while something is expected from that member. Memberlist has no hooks for this, so the package
// parses and forges the library's private packets. packet.go holds that format, and
// TestMemberlistFormat fails if the library changes it.
//
// Call [New], then Start and Run. After Run has returned, optionally call Leave, and then Close. A
// [Detector] is safe for concurrent use.
package swim
