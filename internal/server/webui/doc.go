// Package webui serves a node's live web page to a local browser. The page shows the mesh, its
// jobs, and a timeline of their tasks. If the node is a [Doer], the page can also submit jobs and
// store files.
//
// [NewPass] creates the credentials and links for the page, and [Serve] serves it. The server is a
// client of the node and polls it only on behalf of a browser, so it costs nothing while no page is
// open. It sends each query at most three times per second, regardless of the number of windows.
//
// Three measures protect the page from other users and websites. It is served only on a loopback
// address and under loopback names, its API requires the token from a Pass link, and it rejects
// requests from other origins. Its content security policy also forbids loading external resources
// and interpreting text as markup. A job's file is shown only as text or in an image element, and is
// otherwise sent as an attachment.
//
// All functions and methods are safe for concurrent use. Serve waits for its goroutines.
package webui
