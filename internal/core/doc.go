// Package core assembles what every member of a mesh has. The packages below it are the mesh itself:
//
//	net    finds the members, detects their failures, and gossips their load
//	data   keeps blocks, keys and the shared tree on enough nodes
//	task   runs one task: a Go function or a built-in operation
//	job    submits, coordinates and retains jobs, by the decisions of package scheduler
//	pool   runs calls for a caller that waits
//
// A [Node] coordinates, retains and repairs every kind of job and entry, including those that it cannot run. A [Feature]
// adds only a way to run work, or a front end. Package node adds all features, and package lite none.
//
// Call [New], then [Node.Add] for each feature, and then [Node.Run] or [Node.Start]. From then on, the node's fields
// never change, and its methods are safe for concurrent use.
package core
