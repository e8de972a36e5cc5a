// Package link holds what the mesh's components share about the links between members: encoding and
// classifying addresses, inspecting connections, serving streams and framing small messages. It has
// no state, so all functions are safe for concurrent use.
package link
