package localapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/server/gateway"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Observer reports the state of the mesh and admits new members.
type Observer interface {
	Status() node.Status
	Peers() []node.Peer
	AllPeers(ctx context.Context) (peers []node.Peer, silent []string)
	Invite(o node.InviteOptions) (string, error)
	Meet(ctx context.Context, addr string) error
	Checkup(ctx context.Context) []node.Finding
	Short(ctx context.Context) node.Short
	Admission
}

// Admission manages the membership of the mesh.
type Admission interface {
	Admitted() []node.Admission
	RemoveMember(ctx context.Context, id peer.ID, o node.RemoveOptions) (node.Removed, error)
	Invitations() ([]node.Invitation, error)
	Revoke(ctx context.Context, invitation peer.ID) (node.Removed, error)
}

// Files adds and reads content by CID.
type Files interface {
	AddFor(ctx context.Context, path string, keep time.Duration, progress node.Progress) (node.Added, error)
	StoreFileSet(ctx context.Context, r io.Reader) (root protocol.CID, release func(), err error)
	Cat(ctx context.Context, c protocol.CID, w io.Writer) error
	Size(ctx context.Context, c protocol.CID) (int64, error)
	Get(ctx context.Context, c protocol.CID, path string, progress node.Progress) error
}

// Blocks exchanges blocks with IPFS tools.
type Blocks interface {
	gateway.Source
	ExportCAR(ctx context.Context, c protocol.CID, w io.Writer) error
	ImportCAR(ctx context.Context, r io.Reader, size int64, progress node.Progress) (node.ImportedCAR, error)
}

// Jobs submits, observes and ends jobs.
type Jobs interface {
	Submit(ctx context.Context, spec node.JobSpec, progress node.Progress) (protocol.CID, error)
	Plan(ctx context.Context, spec node.JobSpec, progress node.Progress) (node.Plan, error)
	RecentJobs(ctx context.Context, limit int) ([]node.JobStatus, error)
	ListJobs(ctx context.Context, limit int) (node.JobList, error)
	JobStatus(ctx context.Context, job protocol.CID) (node.JobStatus, error)
	Wait(ctx context.Context, job protocol.CID, report func(node.JobStatus)) (node.JobStatus, error)
	Result(ctx context.Context, job protocol.CID, w io.Writer) (provisional bool, err error)
	Parts(ctx context.Context, job protocol.CID) ([]protocol.CID, error)
	ResultParts(ctx context.Context, job protocol.CID, path string) (provisional bool, err error)
	Logs(ctx context.Context, job protocol.CID, each func(node.LogEntry) error) error
	FollowLogs(ctx context.Context, job protocol.CID, each func(node.LogPart) error) (node.JobStatus, error)
	Counters(ctx context.Context, job protocol.CID) ([]node.Counter, error)
	Watch(ctx context.Context, job protocol.CID, stage string, each func(node.TaskDone) error) (node.JobStatus, error)
	Follow(ctx context.Context, job protocol.CID, stage string, each func(node.TaskDone) error) (node.JobStatus, error)
	Cancel(ctx context.Context, job protocol.CID) error
	Stop(ctx context.Context, job protocol.CID) error
	Detach(ctx context.Context, job protocol.CID) error
	RemoveJob(ctx context.Context, job protocol.CID) (node.RemovedJob, error)
}

// Explainer reports the history of jobs and tasks.
type Explainer interface {
	FindTask(ctx context.Context, job protocol.CID, text string) (protocol.Key, error)
	Explain(ctx context.Context, job protocol.CID, task *protocol.Key) (node.Explanation, error)
}

// Drainer drains a node before it leaves the mesh.
type Drainer interface {
	Drain(ctx context.Context, o node.DrainOptions, report func(node.DrainStatus)) (node.DrainStatus, error)
	Undrain(ctx context.Context) error
}

// Pinner manages pins.
type Pinner interface {
	PinFor(ctx context.Context, root protocol.CID, copies int, keep time.Duration) (node.Pin, error)
	Unpin(ctx context.Context, root protocol.CID) error
	Find(ctx context.Context, root protocol.CID) ([]node.Holder, error)
	Pins(ctx context.Context, root protocol.CID) ([]node.Pin, error)
}

// Values is the key-value store of a node's region. *node.KV implements it.
type Values interface {
	Get(ctx context.Context, key string) (node.Value, error)
	Put(ctx context.Context, key string, value []byte) (node.Value, error)
	Delete(ctx context.Context, key string) error
	CompareAndSwap(ctx context.Context, key string, old, value []byte) (node.Value, error)
	List(ctx context.Context, prefix string) ([]node.Value, error)
	Watch(ctx context.Context, prefix string, each func(node.Value) error) error
	Cache() *node.Cache
}

// Names is the shared tree of a node's region. *node.Tree implements it.
type Names interface {
	Stat(ctx context.Context, name string) (node.FileInfo, error)
	List(ctx context.Context, name string) ([]node.FileInfo, error)
	FindCopies(ctx context.Context, all []node.FileInfo) error
	Mkdir(ctx context.Context, name string, mode fs.FileMode, parents bool) error
	Symlink(ctx context.Context, target, name string) error
	Link(ctx context.Context, info node.FileInfo) error
	NameResult(ctx context.Context, job protocol.CID, name string, parts bool) (provisional bool, err error)
	SetAttributes(ctx context.Context, name string, mode *fs.FileMode, modTime *time.Time) error
	Remove(ctx context.Context, name string, all bool) error
	Copy(ctx context.Context, from, to string) error
	Rename(ctx context.Context, from, to string) error
	CopyNew(ctx context.Context, from, to string, move bool) error
	Read(ctx context.Context, info node.FileInfo, offset, length int64, w io.Writer) error
	Write(ctx context.Context, info node.FileInfo, r io.Reader) (node.FileInfo, error)
	WriteHere(ctx context.Context, info node.FileInfo, r io.Reader) (node.FileInfo, error)
	Copied(ctx context.Context, root protocol.CID) error
	Put(ctx context.Context, local, name string, o node.PutOptions, progress node.Progress) (node.Transferred, error)
	Get(ctx context.Context, name, local string, force bool, progress node.Progress) (node.Transferred, error)
}

// Node is the node that a Server exposes. *node.Node implements it.
type Node interface {
	Observer
	Files
	Blocks
	Jobs
	Explainer
	Monitor
	Drainer
	Pauser
	Maintainer
	Pinner
	Bridge
	Caller
	Piper
}

var (
	_ Node   = (*node.Node)(nil)
	_ Values = (*node.KV)(nil)
	_ Names  = (*node.Tree)(nil)
)

// shutdownGrace is how long calls have to notice that they were canceled.
const shutdownGrace = 2 * time.Second

// Server serves a node to the processes of its user.
type Server struct {
	node  Node
	kv    Values
	tree  Names
	dir   string
	log   *slog.Logger
	ln    *guardedListener
	file  os.FileInfo // identifies the socket file
	calls sync.WaitGroup

	stop     chan struct{} // closed by Close
	stopOnce sync.Once
	ended    chan struct{} // closed when Run returns
	mu       sync.Mutex
	running  bool
	closed   bool // Close was called before Run
}

// New creates the socket in dir, and creates dir with mode 0700 if necessary. It returns
// node.ErrInUse if another node serves dir. Run then serves n, kv and tree. The caller must call
// Close.
func New(n Node, kv Values, tree Names, dir string, log *slog.Logger) (*Server, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("finding the node's directory: %w", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("making the node's directory: %w", err)
	}
	ln, file, err := bind(dir)
	if err != nil {
		return nil, err
	}
	check := func(c *net.UnixConn) error { return checkPeer(c, os.Getuid()) }
	return &Server{
		node: n, kv: kv, tree: tree, dir: dir, log: log, file: file,
		ln:   &guardedListener{UnixListener: ln, check: check, log: log},
		stop: make(chan struct{}), ended: make(chan struct{}),
	}, nil
}

// Run serves until ctx is done or Close is called. It then cancels all calls and waits for them.
// Run may be called once, and returns immediately after Close.
func (s *Server) Run(ctx context.Context) error {
	s.mu.Lock()
	if s.closed || s.running {
		defer s.mu.Unlock()
		if s.running {
			return errors.New("the local server is already running")
		}
		return nil
	}
	s.running = true
	s.mu.Unlock()
	defer close(s.ended)

	// Calls are canceled with ErrStopping as the cause, which is reported to their clients.
	calls, endCalls := context.WithCancelCause(context.WithoutCancel(ctx))
	server := &http.Server{
		Handler:           s.track(s.routes()),
		BaseContext:       func(net.Listener) context.Context { return calls },
		ReadHeaderTimeout: 2 * time.Minute, // on a busy machine, a client can stall after connecting
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    16 << 10,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	stopTenants := s.serveTenants(calls)
	served := make(chan error, 1)
	go func() { served <- server.Serve(s.ln) }()

	var err error
	select {
	case <-ctx.Done():
	case <-s.stop:
	case err = <-served:
		served <- http.ErrServerClosed
	}
	endCalls(ErrStopping)
	s.shutdown(ctx, server)
	<-served
	stopTenants()
	s.calls.Wait()
	return errors.Join(err, removeSocket(s.dir, s.file))
}

// shutdown closes the listener and gives canceled calls time to send their responses.
func (s *Server) shutdown(ctx context.Context, server *http.Server) {
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
	defer cancel()
	if server.Shutdown(grace) != nil {
		_ = server.Close()
	}
}

// track lets Run wait for the handlers, because http.Server.Close does not. It also marks all
// responses with headerStrict.
func (s *Server) track(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.calls.Add(1)
		defer s.calls.Done()
		w.Header().Set(headerStrict, "true")
		h.ServeHTTP(w, r)
	})
}

// Close stops Run and waits for it. It may be called twice, and without Run.
func (s *Server) Close() error {
	s.stopOnce.Do(func() { close(s.stop) })
	s.mu.Lock()
	if s.running {
		s.mu.Unlock()
		<-s.ended
		return nil
	}
	defer s.mu.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	return errors.Join(s.ln.Close(), removeSocket(s.dir, s.file))
}
