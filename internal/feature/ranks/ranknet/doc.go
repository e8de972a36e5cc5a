// Package ranknet connects the ranks of one attempt of a job that runs on several nodes.
//
// Each node of the attempt calls [Service.Join], and runs its rank with [Network.Setup]. By default the ranks get a
// private IPv4 network. Package netns gives each one an interface, and the nodes carry its packets:
//
//	rank -> device -> bounded queue -> resumable stream -> check of the addresses -> device -> rank
//
// A node opens one stream to each node that its rank sends to. The stream survives an outage and loses nothing, so
// the only losses are those of full queues, from which the ranks' TCP learns the speed of the link. A node accepts
// a packet only if its source is the address of the sending node's rank, and its destination is that of its own.
// Packets for addresses outside the attempt are refused with ICMP. A proxy can lead to those.
//
// With [Config.HostNetwork], the ranks use their machines' addresses instead. The nodes then only agree on addresses
// that all of them reach.
//
// Concurrency: all methods are safe for concurrent use.
package ranknet
