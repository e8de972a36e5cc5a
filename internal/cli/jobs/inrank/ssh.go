package inrank

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/feature/ranks/rankenv"
)

// The options of OpenSSH that take a value, and those without which it would do something else than the caller wants.
const (
	optionsWithValue = "BbcDEeFIiJLlmOoPpQRSWw"
	refusedOptions   = "DfGLNORsWw"
)

// sshLine is a command line of OpenSSH.
type sshLine struct {
	options string // their letters
	host    string // without the user
	code    string
}

func parseSSH(args []string) (l sshLine) {
	hasOptions := true
	for ; len(args) > 0; args = args[1:] {
		switch word := args[0]; {
		case hasOptions && word == "--":
			hasOptions = false
		case hasOptions && strings.HasPrefix(word, "-"):
			letters := word[1:]
			if at := strings.IndexAny(letters, optionsWithValue); at >= 0 {
				if at == len(letters)-1 && len(args) > 1 {
					args = args[1:]
				}
				letters = letters[:at+1]
			}
			l.options += letters
		case l.host == "":
			l.host = word[strings.LastIndex(word, "@")+1:]
		default:
			l.code = strings.Join(args, " ")
			return l
		}
	}
	return l
}

func (l sshLine) has(option string) bool { return strings.Contains(l.options, option) }

// ssh runs shell code on a rank. It leaves any other host to the machine's own ssh.
func (a *attempt) ssh(ctx context.Context, args []string) (status int, err error) {
	line := parseSSH(args)
	rank := a.rankOf(line.host)
	if rank < 0 {
		if program := machinesSSH(); program != "" {
			return 0, syscall.Exec(program, append([]string{"ssh"}, args...), os.Environ())
		}
		return 0, fmt.Errorf("%w, and this machine has no ssh for others", a.noRank(line.host))
	}
	if at := strings.IndexAny(line.options, refusedOptions); at >= 0 {
		return 0, fmt.Errorf("the ssh between ranks only runs commands, and has no option -%c; ranks reach each other's ports directly", line.options[at])
	}
	r := standardStreams()
	if line.has("n") {
		if r.Stdin, err = os.Open(os.DevNull); err != nil {
			return 0, err
		}
		defer r.Stdin.Close()
	}
	wantsTerminal := line.has("t") || line.code == ""
	r.Terminal = wantsTerminal && !line.has("T") && render.IsTerminal(r.Stdin)

	caller := currentVariables()
	if caller["SLURMD_NODENAME"] != "" {
		caller["SLURMD_NODENAME"] = a.hosts[rank]
		caller["SLURM_NODEID"] = strconv.Itoa(rank)
	}
	detaches := a.sharesWith(rank) && startsDaemon.MatchString(line.code)
	if detaches {
		if err := wrapProcesses(caller, line.code); err != nil {
			return 0, err
		}
	}
	if err := a.share(ctx, rank, push); err != nil {
		return 0, err
	}
	status, err = a.start(ctx, rank, caller, r, func(m *move) string { return m.paths(cmp.Or(line.code, `exec "$SHELL"`)) })
	if err != nil || detaches {
		return status, err
	}
	return status, a.share(ctx, rank, pull)
}

// run runs a program on a rank. Its arguments are the host, and then the program's words.
func (a *attempt) run(ctx context.Context, args []string) (status int, err error) {
	if len(args) < 2 {
		return 0, errors.New("run needs a host and a program")
	}
	rank := a.rankOf(args[0])
	if rank < 0 {
		return 0, a.noRank(args[0])
	}
	return a.start(ctx, rank, currentVariables(), standardStreams(), func(m *move) string {
		code := "exec"
		for _, word := range args[1:] {
			code += " " + quote(m.paths(word))
		}
		return code
	})
}

func standardStreams() enter.Request {
	return enter.Request{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
}

// machinesSSH returns the first ssh in PATH that is not the rank's, or "".
func machinesSSH() string {
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		if dir == rankenv.Bin(os.Getenv(rankenv.DirVar)) || !filepath.IsAbs(dir) {
			continue
		}
		if program, err := exec.LookPath(filepath.Join(dir, "ssh")); err == nil {
			return program
		}
	}
	return ""
}
