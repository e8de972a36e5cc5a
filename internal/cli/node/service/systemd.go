package service

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/cgroup"
)

type systemd struct{}

const unitFormat = `# Written by meshnode service install, which replaces this file.
[Unit]
Description=meshnode compute node
%s
[Service]
%s# Send SIGTERM only to the node, which hands over its work and stops its own tasks.
KillMode=mixed
TimeoutStopSec=%d
# A task that runs out of memory must not stop the node.
OOMPolicy=continue
# The node gives each script a cgroup with its own limits.
Delegate=memory pids
Environment=` + cgroup.DelegatedVar + `=1
Restart=on-failure
RestartSec=5
# Do not restart after a usage error (2) or after removal from the mesh (3).
RestartPreventExitStatus=2 3

[Install]
WantedBy=%s
`

func (systemd) definition(s *Service, c Command) ([]byte, error) {
	if strings.ContainsAny(c.Program, `"'\`) || strings.ContainsFunc(c.Program, unicode.IsControl) {
		err := fmt.Errorf("systemd cannot run a program with quotes, backslashes or control characters in its path: %q", c.Program)
		return nil, cause.WithHint(err, "move meshnode to a directory such as /usr/local/bin")
	}
	var run strings.Builder
	run.WriteString("ExecStart=" + unitQuote(c.Program))
	for _, arg := range c.args(s) { // systemd expands variables only in the arguments
		run.WriteString(" " + unitQuote(strings.ReplaceAll(arg, "$", "$$")))
	}
	run.WriteString("\n")
	for _, variable := range c.env(s) {
		run.WriteString("Environment=" + unitQuote(variable) + "\n")
	}
	order, target := "", "default.target"
	if s.System {
		order, target = "Wants=network-online.target\nAfter=network-online.target remote-fs.target\n", "multi-user.target"
		fmt.Fprintf(&run, "User=%d\n", s.host.UID)
	}
	return fmt.Appendf(nil, unitFormat, order, run.String(), c.killAfter(), target), nil
}

// unitQuote quotes a word as systemd.syntax(7) describes, and keeps % from starting a specifier.
func unitQuote(word string) string {
	out := []byte{'"'}
	valid := utf8.ValidString(word)
	for _, b := range []byte(word) {
		switch {
		case b == '"' || b == '\\':
			out = append(out, '\\', b)
		case b == '%':
			out = append(out, "%%"...)
		case b < ' ' || b == 0x7f: // a control character
			out = fmt.Appendf(out, `\x%02x`, b)
		case b >= utf8.RuneSelf && !valid:
			out = fmt.Appendf(out, `\x%02x`, b)
		default:
			out = append(out, b)
		}
	}
	return string(append(out, '"'))
}

func systemctl(s *Service, args ...string) []string {
	if s.System {
		return append([]string{"systemctl"}, args...)
	}
	return append([]string{"systemctl", "--user"}, args...)
}

func (systemd) start(ctx context.Context, s *Service) error {
	if err := s.control(ctx, systemctl(s, "daemon-reload")...); err != nil {
		hint := "without systemd, run the node with: meshnode start --detach"
		if !s.System {
			hint = "a user service needs a login session, so log in directly instead of through su or sudo, or pass --system; " + hint
		}
		return cause.WithHint(err, hint)
	}
	if err := s.control(ctx, systemctl(s, "enable", s.Name)...); err != nil {
		return err
	}
	return s.control(ctx, systemctl(s, "restart", s.Name)...)
}

func (systemd) remove(ctx context.Context, s *Service) error {
	if err := s.control(ctx, systemctl(s, "disable", "--now", s.Name)...); err != nil {
		return err
	}
	if err := s.removeFile(ctx); err != nil {
		return err
	}
	return s.control(ctx, systemctl(s, "daemon-reload")...)
}

func (systemd) inspect(ctx context.Context, s *Service, st *Status) error {
	state, err := s.host.Run(ctx, systemctl(s, "show", "--property=ActiveState", "--value", s.Name)...)
	st.State = strings.TrimSpace(state)
	st.Running = st.State == "active"
	st.NeedsLogin = !s.System && !s.host.Lingers(ctx)
	return err
}

// Lingers reports whether systemd runs the user's services without a login.
func (h Host) Lingers(ctx context.Context) bool {
	// loginctl fails for a user who neither lingers nor is logged in.
	linger, _ := h.Run(ctx, "loginctl", "show-user", strconv.Itoa(h.UID), "--property=Linger", "--value")
	return strings.TrimSpace(linger) == "yes"
}
