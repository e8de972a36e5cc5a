package task

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/internal/feature/wasm/wasi"
	"github.com/meshnode/meshnode/protocol"
)

// errNoSubprocesses is returned if the node has no subprocess pool.
var errNoSubprocesses = errors.New("this node runs neither wasm modules nor commands")

// startSubprocess runs a module or a command and returns its log.
func (t *running) startSubprocess(ctx context.Context, p *protocol.Program, from seedInputs, in io.Reader, out io.Writer) ([]byte, error) {
	if t.r.cfg.Subprocesses == nil {
		return nil, errNoSubprocesses
	}
	local, release, err := t.prepare(ctx, p)
	if err != nil {
		return nil, err
	}
	defer release()
	env, in, done, err := t.chooseLocale(p, t.env(), in)
	if err != nil {
		return nil, err
	}
	defer done()
	env, freeSlot, err := t.withJobSlot(ctx, p, env)
	if err != nil {
		return nil, err
	}
	defer freeSlot()
	root, releaseImage, err := t.provideImage(ctx)
	if err != nil {
		return nil, err
	}
	defer releaseImage()
	environments, err := t.provideEnvironments(ctx, &local, root)
	if err != nil {
		return nil, err
	}
	defer environments.Close()
	env = slices.Concat(env, environments.Variables)
	if p.Kind == protocol.Exec && t.w.Manifest.Streaming() && root == nil { // an image lacks the node's home
		env = WithHome(env)
	}
	run := subprocess.Run{
		Limits: t.w.Manifest.Limits,
		Env:    t.withHost(env),
		Redact: t.secrets.Redacted(),
		In:     in,
		Out:    out,
		Err:    cmp.Or(t.w.LiveLog, io.Discard),
		RawErr: t.counters.writer(t.secrets.Redacted()...),
		Abort:  cmp.Or(t.w.Lasting, ctx).Done(),
	}
	switch p.Kind {
	case protocol.Wasm:
		run.Program = wasi.Module{Path: local.module, Files: local.files, Seed: seed(p, from)}
	case protocol.Exec:
		files, unshare, err := t.shareFiles(ctx, p, local.files)
		if err != nil {
			return nil, err
		}
		defer unshare()
		if run.Program, run.In, err = t.commandProgram(p, files, root, in); err != nil {
			return nil, err
		}
	default:
		return nil, subprocess.Errorf(protocol.FailHost, "a program of kind %q without content cannot run in a subprocess", p.Kind)
	}
	run = t.r.Confine(run, t.w.Grant)
	t.watchYield(&run)
	t.w.prepared()
	watch := t.watchUsage(p.Kind == protocol.Wasm)
	run.Hosted = watch.Begin
	report, err := runWatched(ctx, t.runSubprocess, run)
	watch.End()
	t.peak.Store(max(t.peak.Load(), report.PeakMemory))
	t.cpu.Add(int64(report.CPUTime))
	t.failedItems.Add(int64(report.FailedCommands))
	t.status.Store(int64(report.FailedStatus))
	if report.Reason != "" {
		t.reason.Store(new(report.Reason))
	}
	if t.w.Manifest.Traits().Scripts {
		t.reported = report.Commands > 0
	}
	return report.Log, t.orUnavailable(err)
}

// runSubprocess runs a program in a subprocess, in its submitter's sandbox if the node has one. A script also
// passes through its hooks.
func (t *running) runSubprocess(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
	m := t.w.Manifest
	isScript := m.Traits().Scripts
	owner := tenant.Of(m.Submitter, m.Require.Network)
	if m.Policy.Memo && t.r.cfg.Tenants.CanSeal() {
		needsOutside := owner.Network || isScript || t.hasEnvironment()
		owner.Sealed = !needsOutside
	}

	_, isCommand := command.SetupOf(r.Program)
	sandboxed := isCommand && t.r.cfg.Tenants.Confines()
	guarded := t.r.cfg.Tenants.Guard(t.r.cfg.Subprocesses.Run, owner)
	start := func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
		report, err := guarded(ctx, r)
		if sandboxed && (!owner.Sealed || report.UsedNode) {
			t.personal.Store(true)
		}
		return report, err
	}

	if isScript && isCommand {
		return t.runScript(ctx, start, r)
	}
	return start(ctx, r)
}

// commandProgram returns the program for a command, and the input that the program does not contain.
func (a *assignment) commandProgram(p *protocol.Program, files command.Files, root *command.Image, in io.Reader) (subprocess.Program, io.Reader, error) {
	m := a.w.Manifest
	setup := command.Setup{Files: files, Slots: m.Require.Cores, Mounts: a.mounts(), Access: a.w.Access, Image: root}
	if !p.Errands {
		single := command.Single{Setup: setup, Text: p.Command}
		if m.Streaming() { // as in Hadoop
			single.InPath = true
			single.Linger = linger
		}
		return single, in, nil
	}
	batch := command.Batch{Setup: setup}
	if m.Streaming() {
		batch.Linger = lingerEach
	}
	if m.Limits.Idle > 0 { // the first read starts the idle timer
		return batch, in, nil
	}
	head, err := io.ReadAll(io.LimitReader(in, command.MaxInline+1))
	if len(head) > command.MaxInline {
		return batch, io.MultiReader(bytes.NewReader(head), in), err
	}
	batch.Inline = head
	return batch, in, err
}

// localProgram is the content of a program on the local disk.
type localProgram struct {
	module string // the path, if the program is a module
	files  []subprocess.File
}

// prepare fetches the program's module and files to the local disk. They stay until release is
// called.
func (t *running) prepare(ctx context.Context, p *protocol.Program) (out localProgram, release func(), err error) {
	files := make([]protocol.File, len(t.inputs.sideInputs))
	for i, list := range t.inputs.sideInputs {
		files[i].Name = t.w.Manifest.Stages[t.stage.Beside[i]].Name
		if files[i].CID, _, err = t.join(ctx, list); err != nil {
			return out, nil, err
		}
	}
	releaseModule := func() {}
	if p.Kind == protocol.Wasm {
		if out.module, releaseModule, err = fetchFile(ctx, t.r.modules, t.get, p.Module); err != nil {
			return out, nil, err
		}
	}
	local, releaseFiles, err := t.r.fetchFiles(ctx, t.get, append(files, p.Files...))
	if err != nil {
		releaseModule()
		return out, nil, err
	}
	out.files = local
	return out, func() { releaseModule(); releaseFiles() }, nil
}
