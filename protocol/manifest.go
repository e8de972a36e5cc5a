package protocol

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// ManifestVersion is the version of a new manifest, unless that has ManifestSHA. Jobs of all other versions still run:
//
//   - In version 1, stages form a chain.
//   - Version 2 lets them form any graph.
//   - Version 3 runs programs as Hadoop Streaming does (see Manifest.Streaming).
//   - Version 4 gives large partitions their own blocks (see Manifest.Sums).
//   - Versions 6 to 9 mean the same as version 5. Their numbers kept earlier releases away from newer fields.
const ManifestVersion = 5

// ManifestSHA is the same as ManifestVersion except that it uses only SHA-256. It suits submitters
// with SHA instructions.
const ManifestSHA = 4

// maxManifestVersion is the highest version that this release reads.
const maxManifestVersion = 9

// ErrManifest is returned for a manifest that is malformed, unsigned or exceeds a limit.
var ErrManifest = errors.New("bad manifest")

// Mode determines what it means when one task has two different results.
type Mode string

const (
	// Strict tasks are deterministic, so two different results prove a fault.
	Strict Mode = "strict"
	// Provenance tasks may differ from run to run. Each result root is self-consistent, and the
	// lowest is canonical.
	Provenance Mode = "provenance"
)

// Manifest is the immutable description of a job. The CID of its signed form is the job's ID. It
// has no per-task data, because the splits are in a separate table.
type Manifest struct {
	Version   uint     `cbor:"version"`
	Nonce     []byte   `cbor:"nonce"` // 16 random bytes, so that identical jobs get distinct IDs
	Submitter peer.ID  `cbor:"submitter"`
	Region    string   `cbor:"region"` // region whose members coordinate the job
	Name      string   `cbor:"name"`
	Inputs    []CID    `cbor:"inputs"` // roots that the job references
	Bytes     int64    `cbor:"bytes"`  // total input size, for display
	Stages    []Stage  `cbor:"stages"`
	Copies    int      `cbor:"copies"`
	Mode      Mode     `cbor:"mode"`
	Limits    Limits   `cbor:"limits"`
	Policy    Policy   `cbor:"policy"`
	Require   Require  `cbor:"require"`
	Env       []string `cbor:"env,omitempty"` // NAME=VALUE, for every program; unlike those in Secrets, in clear text
	Access    Access   `cbor:"access,omitzero"`
	Ranks     Ranks    `cbor:"ranks,omitzero"`
	Service   Service  `cbor:"service,omitzero"`
	Schedule  Schedule `cbor:"schedule,omitzero"`
	// Secrets is nil unless the job's programs receive secrets.
	Secrets *Secrets `cbor:"secrets,omitempty"`
	// Content lists DAGs that the job's commands read through their node, such as Python packages.
	// They are retained like inputs, but are not copied into the tasks' directories.
	Content []CID `cbor:"content,omitempty"`
	// Record is a file in which the submitting program describes the job. Unlike an input, it is
	// retained for as long as the result.
	Record CID `cbor:"record,omitempty"`
	// Items is the number of items that the tasks of the data stage share; see ItemsOf.
	Items int `cbor:"items,omitempty"`
	// After lists the jobs that must end before any task starts. Conditions is empty if all must succeed, and
	// otherwise has one for each.
	After      []CID       `cbor:"after,omitempty"`
	Conditions []Condition `cbor:"conditions,omitempty"`
	Retry      *Retry      `cbor:"retry,omitempty"`
	Overrides  Overrides   `cbor:"overrides,omitempty"`
	Fetched    Fetched     `cbor:"fetched,omitempty"`
	// Level is that of the submitter, and selects the rules for failed runs.
	Level  Level  `cbor:"level,omitempty"`
	Origin Origin `cbor:"origin,omitzero"`
	// Early means that the submitter's node is the job's first coordinator, and may run its tasks
	// before the commit.
	Early bool `cbor:"early,omitempty"`
	// Stored lists the inputs that are not copied for the job.
	Stored  []StoredInput `cbor:"stored,omitempty"`
	LeftOut LeftOut       `cbor:"left_out,omitempty"`
	// Chosen lists the nodes that may run the tasks of an at-most-once job.
	Chosen    []Chosen  `cbor:"chosen,omitempty"`
	Created   time.Time `cbor:"created"`
	RunUntil  time.Time `cbor:"run_until"`
	KeepUntil time.Time `cbor:"keep_until"`
}

// Chosen is a node that may run at-most-once tasks. It identifies one boot of the node, so the node
// may not run them after a restart.
type Chosen struct {
	ID    peer.ID `cbor:"1,keyasint"`
	Boot  uint64  `cbor:"2,keyasint"`
	Slots int     `cbor:"3,keyasint"`
}

// Limits are the resource limits of one task.
type Limits struct {
	Memory  int64         `cbor:"memory"`  // bytes
	Log     int64         `cbor:"log"`     // bytes kept, half from each end
	Output  int64         `cbor:"output"`  // bytes
	Timeout time.Duration `cbor:"timeout"` // of one program's run
	// Idle limits the time that a command or wasm module may go without I/O. 0 means no limit.
	Idle time.Duration `cbor:"idle,omitempty"`
	// Elastic means that the user did not choose Memory. A command may then use what its node has,
	// and a wasm module that exceeds Memory is retried with more.
	Elastic bool `cbor:"elastic,omitempty"`
}

// Signed is a document and its author's signature over exactly these bytes.
type Signed struct {
	Body []byte `cbor:"body"`
	Sig  []byte `cbor:"sig"`
}

// Signed data is prefixed with a domain string, so that a signature over one type of document is
// never valid for another.
const (
	domainManifest = "meshnode manifest 1\n"
	domainReceipts = "meshnode receipts 1\n"
	domainReport   = "meshnode report 1\n"
	domainFact     = "meshnode fact 1\n"
	domainEntry    = "meshnode entry 1\n"
)

// SignManifest sets m.Submitter from the key and returns the manifest's signed form. See JobID.
func SignManifest(m Manifest, key crypto.PrivKey) ([]byte, error) {
	return (*Seen)(nil).SignManifest(m, key)
}

// SignManifest is like the function, and remembers the signature.
func (s *Seen) SignManifest(m Manifest, key crypto.PrivKey) ([]byte, error) {
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("signing a manifest: %w", err)
	}
	m.Submitter = id
	if m.Version < ManifestSHA || m.Version > maxManifestVersion {
		return nil, fmt.Errorf("%w: version %d cannot be written", ErrManifest, m.Version)
	}
	if m.Policy.Memo {
		m.Version = m.memoVersion()
	}
	signed, err := s.sign(domainManifest, Encode(m), key)
	if err != nil {
		return nil, err
	}
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrManifest, err)
	}
	doc := Encode(signed)
	if len(doc) > MaxManifest {
		return nil, fmt.Errorf("%w: %d bytes, at most %d", ErrManifest, len(doc), MaxManifest)
	}
	return doc, nil
}

// JobID returns the ID of the job that the signed manifest doc describes.
func JobID(doc []byte) CID { return NewCID(CodecDagCBOR, doc) }

// OpenManifest decodes a signed manifest and verifies its signature and bounds, or returns
// ErrManifest.
func OpenManifest(doc []byte) (*Manifest, error) { return openManifest(doc, verify) }

// OpenManifest is like the function, but does not verify a signature again.
func (s *Seen) OpenManifest(doc []byte) (*Manifest, error) { return openManifest(doc, s.verify) }

// ReadManifest is like OpenManifest for a manifest that has been verified before. It ignores the signature.
func ReadManifest(doc []byte) (*Manifest, error) { return openManifest(doc, trust) }

func openManifest(doc []byte, verify verifier) (*Manifest, error) {
	if len(doc) > MaxManifest {
		return nil, fmt.Errorf("%w: %d bytes", ErrManifest, len(doc))
	}
	var signed Signed
	if err := Decode(doc, &signed); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrManifest, err)
	}
	m, err := readManifest(signed.Body)
	if err == nil {
		err = verify(domainManifest, signed, m.Submitter)
	}
	if err == nil {
		err = m.check()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrManifest, err)
	}
	return &m, nil
}

// readManifest decodes a manifest body of any version.
func readManifest(body []byte) (Manifest, error) {
	var head struct {
		Version   uint    `cbor:"version"`
		Submitter peer.ID `cbor:"submitter"`
	}
	if err := Decode(body, &head); err != nil {
		return Manifest{}, err
	}
	var m Manifest
	var err error
	switch {
	case head.Version == 1:
		m, err = readV1(body)
	case head.Version > 1 && head.Version <= maxManifestVersion:
		err = Decode(body, &m)
		restoreStages(m.Stages)
	default:
		err = fmt.Errorf("version %d, this node knows 1 to %d: update it", head.Version, maxManifestVersion)
	}
	m.Submitter = head.Submitter
	return m, err
}

func (m *Manifest) check() error {
	if err := cmp.Or(m.Policy.check(), m.Require.Check(), CheckEnv(m.Env), m.Secrets.check(), m.LeftOut.check()); err != nil {
		return err
	}
	if err := cmp.Or(m.checkRanks(), m.checkService(), m.checkSchedule(), m.checkConditions()); err != nil {
		return err
	}
	if err := cmp.Or(m.Overrides.Check(), m.Fetched.Check()); err != nil {
		return err
	}
	switch parts := cmp.Or(m.checkChosen(), m.checkContent(), m.checkBatch(), m.checkStored(), m.checkMounts()); {
	case m.Secrets != nil && len(m.Secrets.Stored()) > 0 && m.Policy.Memo:
		return errors.New("results that depend on secrets cannot be reused")
	case m.Policy.Verifies() && m.Mode != Strict:
		return fmt.Errorf("only a job in the mode %s can be verified", Strict)
	case m.Region != "" && CheckRegion(m.Region) != nil:
		return CheckRegion(m.Region)
	case parts != nil:
		return parts
	case !m.Origin.bounded():
		return errors.New("its origin is out of bounds")
	case len(m.Nonce) != 16:
		return fmt.Errorf("a nonce of %d bytes", len(m.Nonce))
	case len(m.Name) > MaxName:
		return fmt.Errorf("the job's name has %d bytes; the limit is %d", len(m.Name), MaxName)
	case len(m.Inputs) > MaxInputs:
		return fmt.Errorf("%d inputs, at most %d", len(m.Inputs), MaxInputs)
	case len(m.Stages) == 0 || len(m.Stages) > MaxStages:
		return fmt.Errorf("%d stages", len(m.Stages))
	case m.Copies < 1 || m.Copies > MaxCopies:
		return fmt.Errorf("%d copies, 1 to %d", m.Copies, MaxCopies)
	case m.Mode != Strict && m.Mode != Provenance:
		return fmt.Errorf("mode %q", m.Mode)
	case !m.Limits.valid():
		return fmt.Errorf("limits %+v", m.Limits)
	case (m.Limits.Idle > 0 || m.Policy.Memo) && slices.ContainsFunc(m.Stages, func(s Stage) bool { return s.hasResident() }):
		return errors.New("a resident command cannot have an idle timeout or memoized results")
	case m.KeepUntil.Before(m.RunUntil) || m.RunUntil.Before(m.Created):
		return errors.New("its times are out of order")
	case !timeBounded(m.Created) || !timeBounded(m.KeepUntil):
		return errors.New("its times are out of bounds")
	case m.KeepUntil.Sub(m.Created) > MaxLife+time.Second: // encoding rounds the times
		return fmt.Errorf("it is kept for %v after its creation, at most %v", m.KeepUntil.Sub(m.Created), MaxLife)
	case m.Bytes < 0 || m.Bytes > MaxBytes:
		return fmt.Errorf("%d bytes of input", m.Bytes)
	case slices.Contains(m.Inputs, ""):
		return errors.New("an input without a CID")
	}
	return checkStages(m.Stages)
}

// valid reports whether a task gets some memory and time, and no size is negative.
func (l Limits) valid() bool {
	canRun := l.Memory >= 1 && l.Timeout >= 1
	return canRun && l.Log >= 0 && l.Output >= 0
}

// checkChosen checks that an at-most-once job has nodes to run on, and that one coordinator can
// track all its tasks. Only that coordinator can tell when none is left.
func (m *Manifest) checkChosen() error {
	if m.Policy.Once != (len(m.Chosen) > 0) || len(m.Chosen) > MaxChosen {
		return fmt.Errorf("invalid number of chosen nodes: %d", len(m.Chosen))
	}
	seen := map[peer.ID]bool{}
	for _, c := range m.Chosen {
		identified := c.ID != "" && c.Boot != 0
		if !identified || seen[c.ID] || !inRange(c.Slots, 1, MaxCores) {
			return errors.New("a chosen node is malformed")
		}
		seen[c.ID] = true
	}
	for _, s := range m.Stages {
		if m.Policy.Once && s.Tasks > MaxOnce {
			return fmt.Errorf("%d tasks that begin at most once, at most %d of a stage", s.Tasks, MaxOnce)
		}
	}
	return nil
}

// Streaming reports whether Wasm modules and commands read and write records as under Hadoop
// Streaming. Its callers document the differences. Older jobs keep their original behavior, so that
// all their tasks agree.
func (m *Manifest) Streaming() bool { return m.Version >= 3 }

// Sums returns how the partitions of shuffle files are hashed. With a chunked kind, large
// partitions get their own blocks. Older jobs keep their original kind.
func (m *Manifest) Sums() SumKind {
	switch {
	case m.Version < ManifestSHA:
		return SumWhole
	case m.Version == ManifestSHA:
		return SumChunked
	}
	return SumBlake3
}

// Closure returns the distinct roots that the job needs in order to run: inputs, split tables,
// programs and their files, content, the record and the encrypted secrets.
func (m *Manifest) Closure() []CID {
	seen := map[CID]bool{}
	var out []CID
	add := func(c CID) {
		if c.Defined() && !seen[c] {
			seen[c] = true
			out = append(out, c)
		}
	}
	for _, c := range slices.Concat(m.Inputs, m.Content) {
		add(c)
	}
	add(m.Record)
	for _, s := range m.Stages {
		add(s.Splits)
		for _, p := range s.Programs() {
			add(p.Module)
			for _, f := range p.Files {
				add(f.CID)
			}
		}
	}
	if m.Secrets != nil {
		add(m.Secrets.Envelope)
	}
	return out
}

// RetryOf returns the job that this one retries, or the zero CID.
func (m *Manifest) RetryOf() CID {
	if m.Retry != nil {
		return m.Retry.Job
	}
	return m.Origin.Retries
}

// Tasks returns the number of tasks in all stages.
func (m *Manifest) Tasks() int {
	n := 0
	for _, s := range m.Stages {
		n += s.Tasks
	}
	return n
}

func sign(domain string, body []byte, key crypto.PrivKey) (Signed, error) {
	sig, err := key.Sign(append([]byte(domain), body...))
	if err != nil {
		return Signed{}, fmt.Errorf("signing: %w", err)
	}
	return Signed{Body: body, Sig: sig}, nil
}

// errSignature is wrapped by every signature verification error.
var errSignature = errors.New("invalid signature")

// verifier checks author's signature on a document.
type verifier func(domain string, s Signed, author peer.ID) error

// trust is the verifier for documents that were verified before they were stored.
func trust(string, Signed, peer.ID) error { return nil }

func verify(domain string, s Signed, author peer.ID) error {
	key, err := author.ExtractPublicKey()
	if err != nil {
		return fmt.Errorf("%w: %w", errSignature, err)
	}
	ok, err := key.Verify(append([]byte(domain), s.Body...), s.Sig)
	if err != nil || !ok {
		return errSignature
	}
	return nil
}
