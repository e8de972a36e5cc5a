package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/result"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/launch"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// Variables that a debugging shell gets in addition to the task's.
const (
	commandVar = "MESHNODE_COMMAND" // the task's command
	stdinVar   = "MESHNODE_STDIN"   // a file with its standard input, if it had any
)

// ShellOptions holds the options of meshnode job shell.
type ShellOptions struct {
	Task    string   // STAGE/INDEX, or the number of a command
	Out     string   // a new directory that is kept; by default a temporary one is used
	Command []string // runs instead of an interactive shell
	NodeDir string   // whose cache holds the task's image
}

// Shell rebuilds a task's directory on this machine, and runs a shell or a command in it with the
// task's environment. The error has the exit status of that process.
func Shell(ctx context.Context, c *localapi.Client, job protocol.CID, o ShellOptions, stderr io.Writer) error {
	st, err := c.JobStatus(ctx, job)
	if err != nil {
		return err
	}
	if err := pipeline.CheckCommands(st, "see what its tasks printed with: meshnode job logs --failed "+job.String()); err != nil {
		return err
	}
	t, err := route.CommandTask.Call(ctx, c, route.Task{Job: job, Name: o.Task})
	if err != nil {
		return err
	}
	img, release, err := localImage(ctx, c, t.Image, o.NodeDir)
	if err != nil {
		return err
	}
	defer release()
	temp, err := os.MkdirTemp("", "meshnode-shell-")
	if err != nil {
		return err
	}
	defer filetree.RemoveAll(temp)
	root, err := filepath.Abs(cmp.Or(o.Out, filepath.Join(temp, "task")))
	if err == nil {
		err = pathcheck.IsNew(root)
	}
	if err != nil {
		return err
	}
	e, cmd, layout, err := rebuild(ctx, c, job, t, img, temp, root)
	if err != nil {
		return errors.Join(fmt.Errorf("rebuilding task %s: %w", t.Task, err), filetree.RemoveAll(root))
	}
	noteMounts(stderr, t.Mounts)
	args := o.Command
	if len(args) == 0 {
		args = []string{interactiveShell(img)}
		introduce(stderr, t, e, cmd.Dir, o.Out != "")
	}
	// The shell looks the program up in the task's directory and PATH.
	cmd.Args = append(append(cmd.Args, "-c", `exec "$@"`, "sh"), args...)
	return runAttached(cmd, &layout, stderr)
}

// rebuild fills root, and returns the task's command, a shell without arguments that has the task's working
// directory and environment, and its places. Temp receives files that are not part of the directory.
func rebuild(ctx context.Context, c *localapi.Client, job protocol.CID, t api.CommandTask, img *command.Image, temp, root string) (
	e *shellcmd.Command, cmd *exec.Cmd, layout rootfs.Layout, err error,
) {
	setup := command.Setup{Slots: t.Cores, Image: img}
	if t.Script {
		setup.Script = &command.Script{Saved: temp}
	}
	for i, f := range t.Files {
		if !shellcmd.Inside(f.Name) {
			return nil, nil, layout, fmt.Errorf("invalid file name %q", f.Name)
		}
		if f.Name == envspec.FileName {
			continue
		}
		local := filepath.Join(temp, fmt.Sprint("file-", i))
		if err := result.WriteFile(local, func(w io.Writer) error { return c.Cat(ctx, f.CID, w) }); err != nil {
			return nil, nil, layout, fmt.Errorf("%s: %w", f.Name, err)
		}
		setup.Files.Shipped = append(setup.Files.Shipped, subprocess.File{Name: f.Name, Path: local, Exec: f.Exec})
	}
	if t.FileSet.Defined() {
		setup.Files.Set = filepath.Join(temp, "set")
		if err := fetchSet(ctx, c, t.FileSet, setup.Files.Set); err != nil {
			return nil, nil, layout, err
		}
	}
	in, stop := result.Pipe(func(w io.Writer) error { return route.TaskInput.Call(ctx, c, route.Task{Job: job, Name: t.Task}, w) })
	defer stop()
	if e, err = shellcmd.Read(in); err != nil {
		return nil, nil, layout, err
	}
	e = e.WithSlot(1) // it is the only command here
	cmd = exec.Command("sh")
	env := launch.WithHome(t.Env)
	if img != nil {
		env = t.Env
		if cmd.Path, err = img.FindShell(""); err != nil {
			return nil, nil, layout, err
		}
	}
	if cmd.Dir, cmd.Env, layout, err = command.Rebuild(setup, env, e, in, root); err != nil {
		return nil, nil, layout, err
	}
	if layout.Staging, err = sandbox.Resolve(temp); err != nil {
		return nil, nil, layout, err
	}
	layout.Staging = filepath.Join(layout.Staging, "places")
	cmd.Env = append(cmd.Env, commandVar+"="+e.Command, "TERM="+os.Getenv("TERM"))
	if e.Input > 0 {
		stdin := filepath.Join(root, ".meshnode-stdin")
		cmd.Env = append(cmd.Env, stdinVar+"="+stdin)
		err = result.WriteFile(stdin, func(w io.Writer) error {
			_, err := io.CopyN(w, in, e.Input)
			return err
		})
	}
	return e, cmd, layout, err
}

// fetchSet writes a file set to a new workspace.Source in dir.
func fetchSet(ctx context.Context, c *localapi.Client, root protocol.CID, dir string) error {
	source, err := workspace.NewSource(dir)
	if err != nil {
		return err
	}
	r, stop := result.Pipe(func(w io.Writer) error { return route.ExportFileSet.Call(ctx, c, root, w) })
	defer stop()
	if err := fileset.ReadTar(r, func(e fileset.Entry, content io.Reader) error {
		return shellcmd.CreateFunc(source.Create).Copy(e.File, content)
	}); err != nil {
		return err
	}
	return source.Save()
}

// noteMounts says that a rebuilt task lacks its mounts. Debugging must not change the shared tree unasked.
func noteMounts(stderr io.Writer, mounts []protocol.Mount) {
	for _, m := range mounts {
		path, target := shellword.Quote(m.Path), shellword.Path(m.Target)
		fmt.Fprintf(stderr, "meshnode: the task has mesh:%s at %s, but this shell does not; to see it there, run: "+
			"meshnode mount --read-only --path %[1]s %[2]s\n", path, target)
	}
}

// introduce tells the user of an interactive shell how to run the task.
func introduce(stderr io.Writer, t api.CommandTask, e *shellcmd.Command, dir string, kept bool) {
	fate, redirect := "which is removed when you exit", ""
	if kept {
		fate = "which is kept"
	}
	if e.Input > 0 {
		redirect = ` < "$` + stdinVar + `"`
	}
	fmt.Fprintf(stderr, "meshnode: task %s is rebuilt in %s, %s\nmeshnode: its command is: %s\nmeshnode: run it with: %s -c \"$%s\"%s\n",
		t.Task, termtext.Printable(dir), fate, termtext.Printable(shellcmd.Abbreviate(e.Command)), shellword.Quote(cmp.Or(e.Shell, "sh")), commandVar, redirect)
}

// runAttached runs a process on this one's standard streams.
func runAttached(cmd *exec.Cmd, layout *rootfs.Layout, stderr io.Writer) error {
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	cmd, placement, err := sandbox.StartPlaced(cmd, layout)
	if err != nil {
		return err
	}
	for _, r := range placement.Refused {
		fmt.Fprintln(stderr, termtext.Printable("meshnode: warning: "+r.Path+" is this machine's, and not the task's copy, because "+r.Reason))
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	for {
		select {
		case s := <-signals:
			if s != os.Interrupt { // the terminal sends Ctrl-C to the process itself
				_ = cmd.Process.Signal(syscall.SIGHUP) // an interactive shell ignores SIGTERM
			}
		case err := <-exited:
			var exit *exec.ExitError
			if !errors.As(err, &exit) {
				return err
			}
			status := exit.ExitCode()
			if s, ok := exit.Sys().(syscall.WaitStatus); ok && s.Signaled() {
				status = clierr.StatusSignal + int(s.Signal())
			}
			return clierr.WithStatus(clierr.Printed(err), status)
		}
	}
}
