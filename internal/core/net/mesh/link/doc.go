// Package link holds what the mesh's components share about the links between members: encoding and
// classifying addresses, inspecting connections, serving streams and framing small messages. All
// functions and types are safe for concurrent use.
package link
