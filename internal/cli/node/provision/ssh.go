package provision

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/base/stream"
)

const (
	// mark begins the lines in which a script reports a name and a value.
	mark = "meshnode-provision "
	// maxOutput bounds what is read from a script.
	maxOutput = 1 << 20
	// sshFailed is the exit status of ssh for its own errors.
	sshFailed = 255
	// outputGrace is how long a background process of ssh, such as a connection master, may hold its
	// output open.
	outputGrace = time.Second
)

// CheckDestination returns an error if text cannot be an SSH destination.
func CheckDestination(text string) error {
	if strings.HasPrefix(text, "-") || strings.HasSuffix(text, "@") || strings.ContainsAny(text, " \t\r\n") {
		return fmt.Errorf("must be HOST, USER@HOST or ssh://USER@HOST:PORT, not %q", text)
	}
	return nil
}

// ssh runs a script on the machine, and returns the values that it reports. The step names it in errors.
// The script's output is also copied to live as it arrives.
func (o *Options) ssh(ctx context.Context, step string, stdin io.Reader, live io.Writer, script string, args ...string) (map[string]string, error) {
	remote := "sh -c"
	dir := strings.TrimPrefix(o.Dir, "~/") // the remote shell starts in the home directory
	for _, word := range append([]string{preamble + script, "sh", dir}, args...) {
		remote += " '" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	// Without -T, a RequestTTY in the configuration would corrupt the program and echo the token.
	cmd := exec.CommandContext(ctx, "ssh", "-T", "--", o.Destination, remote)
	out := stream.NewHeadTail(maxOutput)
	cmd.Stdin = stdin
	cmd.Stdout = io.MultiWriter(out, live)
	cmd.Stderr = o.Progress
	cmd.WaitDelay = outputGrace
	err := cmd.Run()
	var exit *exec.ExitError
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return reported(string(out.Bytes())), nil
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case !errors.As(err, &exit):
		return nil, cause.WithHint(fmt.Errorf("running ssh: %w", err), "install an SSH client, or create a token with: meshnode invite")
	case exit.ExitCode() == sshFailed:
		return nil, cause.WithHint(fmt.Errorf("ssh failed to reach %s", o.Destination),
			"check that this works: ssh "+shellword.Quote(o.Destination)+"; set a port or a key in ~/.ssh/config")
	}
	return nil, cause.WithHint(fmt.Errorf("%s failed on %s: %w", step, o.Destination, err),
		"fix the problem reported above and repeat this command; if the machines share a home directory, give each node its own with --remote-dir")
}

// hostName returns the host name or IP address that ssh connects to, after it has applied the user's
// configuration, or "" if it does not say.
func (o *Options) hostName(ctx context.Context) string {
	cmd := exec.CommandContext(ctx, "ssh", "-G", "--", o.Destination)
	cmd.WaitDelay = outputGrace
	settings, _ := cmd.Output() // the node's own addresses may be enough
	for line := range strings.Lines(string(settings)) {
		if name, found := strings.CutPrefix(line, "hostname "); found {
			return strings.TrimSpace(name)
		}
	}
	return ""
}

// reported returns the values on the marked lines of a script's output.
func reported(output string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(output) {
		if line, marked := strings.CutPrefix(line, mark); marked {
			name, value, _ := strings.Cut(line, " ")
			values[name] = strings.TrimSpace(value)
		}
	}
	return values
}
