// Package load spreads load reports among the members of a region over gossipsub.
//
// Reports are signed hints that expire. The sender paces them so that no member receives more than
// a fixed number of bytes per second, whatever the size of the region. In a large one it also hides brief
// changes. The receiver validates them, and temporarily ignores a peer that forwards what no honest
// member would.
//
// Create a [Gossip] with [New], call Start and then Run, and set the local load with Announce.
// Announce, Repeat, Latest and ReceivedBytes are safe for concurrent use at any time.
package load
