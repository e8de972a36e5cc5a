package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/doctor/checkup"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// What start says: that the node is up, why it may not be, and what to do about it.

// ending says what a node that was told to end has left, and what its next start does.
func ending(n *node.Node) string {
	select {
	case <-n.Ready():
		return "has left the mesh; it goes back to it when it starts again"
	default:
	}
	if len(n.Seeking()) > 0 {
		return "has ended, and no member had let it in; start it with --join and the token again"
	}
	return "has ended"
}

// answerWithin is how long the members that a token names may take to answer before
// somebody is told that something may be wrong. On a good network they need a moment.
const answerWithin = 3 * time.Second

// maxSought bounds the addresses that are named then.
const maxSought = 8

// lament says that a node finds none of those who should let it in, and why that may be.
func lament(n *node.Node, stderr io.Writer) {
	at, more := n.Seeking(), ""
	if len(at) == 0 {
		return // it founded its mesh, or is back, and this machine is slow
	}
	if len(at) > maxSought {
		at, more = at[:maxSought], fmt.Sprintf(" and %d more", len(at)-maxSought)
	}
	fmt.Fprintf(stderr, `meshnode: no member has let this node in yet; it goes on trying, at %s%s
hint: on the machine where the token was made, is the node up (meshnode status), and does
the firewall let its port through? If a router is before it, have that forward the port, start
the node there with --announce and the router's address and port, and make a new token.
`, strings.Join(at, ", "), more)
}

// announce says that the node is up, and how others get in.
func announce(w io.Writer, a *app, n *node.Node, exec bool) error {
	st := n.Status()
	may := "native commands are refused (--allow-exec)"
	if exec {
		may = "native commands are allowed"
	}
	rows := [][]string{{"peer ID", st.ID.String()}, {"mesh", st.Mesh}, {"region", st.Region}}
	for _, addr := range st.Addrs {
		rows = append(rows, []string{"address", addr})
	}
	if st.Gateway != "" {
		rows = append(rows, []string{"gateway", gatewayURL(st.Gateway)})
	}
	rows = append(rows, []string{"home", st.Dir}, []string{"tasks", count(st.Slots, "slot") + "; " + may})
	if _, err := fmt.Fprintf(w, "%s is up\n", printable(st.Name)); err != nil {
		return err
	}
	if err := printTable(w, rows); err != nil {
		return err
	}
	if n.ForsookMesh() {
		if _, err := fmt.Fprintln(w, "The mesh that this node had founded before is given up: nobody else and nothing was in it."); err != nil {
			return err
		}
	}
	if !slices.Contains(st.Roles, protocol.RoleAdmin) {
		return nil // who may not invite is not told how to
	}
	_, err := fmt.Fprintf(w, `
To let another machine in, run here:   %s invite
and on the other machine:              meshnode start --join TOKEN
`, a.self())
	return err
}

// startHint adds what to do about an error of starting or running a node.
func startHint(a *app, o *startOptions, err error) error {
	var removed *node.RemovedError
	var file *node.FileError
	var taken *node.TakenError
	switch {
	case errors.As(err, &file):
		return hinted(err, file.Hint)
	case errors.As(err, &taken):
		return hinted(err, fmt.Sprintf("keep that node, and join with another one, in a folder of its own (meshnode --dir %s-2 start --join TOKEN); or, when nothing in %s is needed any more, move that folder away and repeat this command", o.config.Dir, o.config.Dir))
	case errors.As(err, &removed) && removed.Subject == removed.Node:
		return &statusError{hinted(err, joinAnew(o.config.Dir)), statusRemoved}
	case errors.Is(err, node.ErrRemoved):
		hint := "ask another member that may invite for a new token (meshnode invite), and start again with --join TOKEN"
		return &statusError{hinted(err, hint), statusRemoved}
	case errors.Is(err, node.ErrInUse) && o.config.AllowExec:
		return hinted(err, "if that node refuses native commands, end it (Ctrl-C where it runs, or SIGTERM) and start it again with --allow-exec; or start a second node with another --dir")
	case errors.Is(err, node.ErrInUse) && o.config.Join != "":
		return hinted(err, "to have that node join, end it (Ctrl-C where it runs, or SIGTERM) and repeat this command; or join with a second node, with another --dir")
	case errors.Is(err, node.ErrInUse):
		return hinted(err, "talk to it with: "+a.self()+" status; or start a second node with another --dir")
	case errors.Is(err, storage.ErrDamaged):
		return hinted(err, "make it anew of all that can be read of it, with: "+a.self()+" check; then start the node, and it fetches from others what lacks")
	case errors.Is(err, node.ErrNoToken):
		return hinted(err, "ask a member for a token (meshnode invite) and start with --join TOKEN; or leave --bootstrap out to found a mesh")
	case errors.Is(err, node.ErrSwarmKey), errors.Is(err, node.ErrSwarmKeyFile):
		return hinted(err, "name the file swarm.key of a node of the private network, like: --ipfs-swarm-key ~/.ipfs/swarm.key")
	case errors.Is(err, node.ErrIPFSListen):
		return hinted(err, "choose another address with --ipfs-listen, or any free port of this machine with --ipfs-listen /ip4/127.0.0.1/tcp/0")
	case errors.Is(err, syscall.EADDRINUSE), strings.Contains(err.Error(), "address already in use"):
		return hinted(err, "choose another port, or any free one with --listen "+anyPort(o.config.Listen))
	case errors.Is(err, syscall.ENOTDIR):
		return hinted(err, "move away the file that stands where a folder should be, or choose another directory with --dir")
	case errors.Is(err, syscall.ENOSPC):
		return hinted(err, "free some space in "+o.config.Dir+", or choose another disk with --dir")
	case errors.Is(err, os.ErrPermission):
		return hinted(err, "choose a directory that you may write to, with --dir")
	case errors.Is(err, node.ErrRegionFull):
		return hinted(err, "start it with --region and another name, say "+o.config.Region+"2")
	case o.config.Join != "" && errors.Is(err, protocol.ErrExpired):
		return hinted(err, "compare the clocks of this machine and of the one where the token was made; if both are right, make a new token there (meshnode invite)")
	case o.config.Join != "":
		return hinted(err, "ask a member of the mesh for a fresh token (meshnode invite)")
	}
	return hinted(err, "see what is wrong with: "+a.self()+" doctor; and how to start a node with: meshnode start --help")
}

// noteEnding keeps for doctor with which error a node has ended; that another one has the
// folder, or that the node was removed, doctor finds out itself.
func (a *app) noteEnding(err error) {
	dir, homeless := a.home()
	if err == nil || homeless != nil || errors.Is(err, node.ErrInUse) || errors.Is(err, node.ErrRemoved) {
		return
	}
	hint := strings.ReplaceAll(hintFor(a, err), a.self()+" ", "meshnode ") // doctor puts its own flags in
	if hint == "" || strings.Contains(hint, "meshnode doctor") {           // which is asked already
		hint = "start it with: meshnode start"
	}
	// Where it cannot be written, that is the trouble: doctor looks at the folder and its disk.
	_ = checkup.NoteEnding(dir, checkup.Ending{At: time.Now(), Text: err.Error(), Hint: hint})
}

// joinAnew is what whoever runs a removed node can do.
func joinAnew(dir string) string {
	return fmt.Sprintf("ask a member that may invite for a new token (meshnode invite), and join as a new node, in a folder of its own (meshnode --dir %s-2 start --join TOKEN)", dir)
}

// anyPort is the address that was to be listened on, with any port of the system's
// choice: who asked for loopback shall not be told to open the node to others.
func anyPort(listen []string) string {
	if len(listen) > 0 {
		if at, _, tcp := strings.Cut(listen[0], "/tcp/"); tcp {
			return at + "/tcp/0"
		}
	}
	return "/ip4/0.0.0.0/tcp/0"
}
