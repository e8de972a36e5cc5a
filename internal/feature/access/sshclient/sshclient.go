// Package sshclient is the client of the SSH server in package sshserver. It also holds what both ends
// must agree on.
//
// Ports and sessions use SSH because it already has terminals, signals, exit statuses and clients. The
// price is that every byte is encrypted twice.
//
// SSH runs over a stream that the mesh has already authenticated, so it authenticates neither end
// again. All types are safe for concurrent use, except that a connection has one reader and one writer.
package sshclient

import (
	"crypto/ed25519"
	"fmt"
	"io"
	"sync"

	"golang.org/x/crypto/ssh"
)

// The reasons for refusing a forward, beside those of SSH. RFC 4254 reserves this range for private use.
const (
	ReasonTaskEnded ssh.RejectionReason = 0xFE000001
	ReasonBadPort   ssh.RejectionReason = 0xFE000002
)

// ForwardChannel is the type of a channel to a port.
const ForwardChannel = "direct-tcpip"

// OpenShell is a session's request that lets it start the shell of a job; see attach.AwaitOpening. A client
// must send it to at most one run of a job.
const OpenShell = "open-shell@meshnode"

// Forward is the request that opens a ForwardChannel. Port 0 stands for the job's port.
type Forward struct {
	Host       string
	Port       uint32
	OriginHost string
	OriginPort uint32
}

// Algorithms returns the algorithms of both ends. OpenSSH would otherwise choose a cipher that is
// several times slower in Go.
func Algorithms() ssh.Config {
	return ssh.Config{Ciphers: []string{ssh.CipherAES128GCM, ssh.CipherAES256GCM}}
}

// HostSigner returns the host key of every node. It is no secret, and proves nothing. SSH requires one,
// and a key for each node would alarm OpenSSH whenever a job's name leads to another node.
var HostSigner = sync.OnceValue(func() ssh.Signer {
	signer, _ := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))) // it knows this type
	return signer
})

// HostKey returns the public part of HostSigner.
func HostKey() ssh.PublicKey { return HostSigner().PublicKey() }

// New starts SSH on a stream to a task. It closes the stream if it fails.
func New(stream io.ReadWriteCloser) (*ssh.Client, error) {
	config := &ssh.ClientConfig{Config: Algorithms(), User: "meshnode", HostKeyCallback: ssh.FixedHostKey(HostKey())}
	conn, channels, requests, err := ssh.NewClientConn(Transport(stream), "task", config)
	if err != nil {
		_ = stream.Close()
		return nil, fmt.Errorf("entering the task: %w", err)
	}
	return ssh.NewClient(conn, channels, requests), nil
}
