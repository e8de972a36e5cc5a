package enter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// openSSHConfig has the program and the node's directory as its arguments. OpenSSH puts the host name into
// the command as it is, so the pattern excludes names that could end its quotes. The log level hides
// the warning about a refused forward, so that is made an error.
const openSSHConfig = `# The jobs of meshnode, as JOB.mesh or JOB+INDEX.mesh. The mesh authenticates both ends.
Host *.mesh "!*'*"
    ProxyCommand %s --dir %s ssh --proxy -- '%%n'
    StrictHostKeyChecking no
    UserKnownHostsFile /dev/null
    CheckHostIP no
    ForwardAgent no
    ForwardX11 no
    ExitOnForwardFailure yes
    LogLevel ERROR
`

// OpenSSHConfig returns a part of an ssh_config file that reaches jobs through the node in dir.
func OpenSSHConfig(program, dir string) (string, error) {
	var words []any
	for _, path := range []string{program, dir} {
		// OpenSSH and the shell disagree about backslashes in quotes.
		quoted := shellword.Quote(path)
		hasEscapes := strings.HasPrefix(quoted, "$'")
		if hasEscapes || strings.Contains(path, `\`) {
			return "", fmt.Errorf("%q has a control character or a backslash, which OpenSSH's configuration cannot hold; rename it", path)
		}
		words = append(words, strings.ReplaceAll(quoted, "%", "%%"))
	}
	return fmt.Sprintf(openSSHConfig, words...), nil
}

var arrayHost = regexp.MustCompile(`^(.+)\+([0-9]+)$`)

// ParseHost returns the task that JOB.mesh or JOB+INDEX.mesh names.
func ParseHost(host string) api.TaskRef {
	job := strings.TrimSuffix(host, ".mesh")
	if parts := arrayHost.FindStringSubmatch(job); parts != nil {
		return api.TaskRef{Job: parts[1], Task: parts[2]}
	}
	return api.TaskRef{Job: job}
}

// Proxy connects an SSH client on stdin and stdout to a script, until either side ends. A read of stdin may
// outlast it.
func Proxy(ctx context.Context, c *localapi.Client, ref api.TaskRef, stdin io.Reader, stdout io.Writer, note Note) error {
	task, err := findScript(ctx, c, ref, ref.Job+"+INDEX.mesh", note)
	if errors.Is(err, api.ErrUnknownTask) {
		return cause.WithHint(err, "the host name of a task of an array is JOB+INDEX.mesh")
	} else if err != nil {
		return err
	}
	stream, err := c.OpenSSH(ctx, task.Ref())
	if err != nil {
		return explain(ctx, err)
	}
	defer stream.Close()
	go func() {
		_, _ = io.Copy(stream, stdin) // the client reports a broken connection
		stream.Close()
	}()
	_, _ = io.Copy(stdout, stream) // likewise
	return nil
}
