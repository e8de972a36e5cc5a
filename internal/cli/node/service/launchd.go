package service

import (
	"context"
	"encoding/xml"
	"fmt"
	"html"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/cli/node/daemon"
)

type launchd struct{}

// launchd cannot exempt single exit statuses from restarts, so ThrottleInterval keeps a node that was
// removed or misconfigured from using much CPU.
const plistFormat = xml.Header + `<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<!-- Written by meshnode service install, which replaces this file. -->
<plist version="1.0">
<dict>
	<key>Label</key>%s
	<key>ProgramArguments</key>
	<array>%s
	</array>
	<key>EnvironmentVariables</key>
	<dict>%s
	</dict>%s
	<key>StandardErrorPath</key>%s
	<key>RunAtLoad</key><true/>
	<key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
	<key>ThrottleInterval</key><integer>30</integer>
	<key>ExitTimeOut</key><integer>%d</integer>
</dict>
</plist>
`

// plist holds the values of a launchd job's property list.
type plist struct {
	label      string
	args       []string
	env        map[string]string
	user       string // empty for a user's own agent
	background bool   // see daemon.Supervisor
	log        string
	killAfter  int // seconds
}

// render returns the file. A template would keep the linker from dropping the program's unused methods.
func (p plist) render() []byte {
	var args, env, scope string
	for _, arg := range p.args {
		args += "\n\t\t" + element("string", arg)
	}
	for _, name := range slices.Sorted(maps.Keys(p.env)) {
		env += "\n\t\t" + element("key", name) + element("string", p.env[name])
	}
	if p.user != "" {
		scope = "\n\t<key>UserName</key>" + element("string", p.user)
	}
	if p.background {
		scope = "\n\t" + backgroundSession
	}
	return fmt.Appendf(nil, plistFormat, element("string", p.label), args, env, scope, element("string", p.log), p.killAfter)
}

// element returns an XML element whose text is escaped.
func element(name, text string) string {
	return "<" + name + ">" + html.EscapeString(text) + "</" + name + ">"
}

func (launchd) definition(s *Service, c Command) (text []byte, err error) {
	log := filepath.Join(s.dir, daemon.LogName)
	args := append([]string{c.Program}, c.args(s)...)
	if !slices.ContainsFunc(c.Flags, func(f string) bool { return strings.HasPrefix(f, "--log-file=") }) {
		args = append(args, "--log-file="+log) // launchd does not rotate logs
	}
	for _, word := range slices.Concat(args, c.Env) {
		if !utf8.ValidString(word) || strings.ContainsFunc(word, unicode.IsControl) {
			return nil, fmt.Errorf("a launchd service cannot contain control characters or invalid UTF-8: %q", word)
		}
	}
	env := map[string]string{}
	for _, variable := range c.env(s) {
		name, value, _ := strings.Cut(variable, "=")
		env[name] = value
	}
	user := ""
	if s.System {
		if user, err = s.userName(); err != nil {
			return nil, err
		}
	}
	return plist{label: s.Name, args: args, env: env, user: user, background: s.Background, log: log, killAfter: c.killAfter()}.render(), nil
}

// backgroundSession lets launchd load an agent into the domain user/UID.
const backgroundSession = "<key>LimitLoadToSessionType</key><string>Background</string>"

// isBackgroundAgent reports whether a property list is installed, and belongs to the domain user/UID.
func isBackgroundAgent(file string) bool {
	text, _ := os.ReadFile(file)
	return strings.Contains(string(text), backgroundSession)
}

// InAvailableDomain returns the service as it can be installed now. The launchd domain gui/UID exists only
// while the user is logged in at the screen, so a Mac that is reached by SSH may need user/UID. A service
// that is installed there stays there, so it is never loaded in both.
func (s *Service) InAvailableDomain(ctx context.Context) *Service {
	if s.Manager != daemon.Launchd || s.System || s.Background {
		return s
	}
	if _, err := s.host.Run(ctx, "launchctl", "print", s.Domain()); err == nil {
		return s
	}
	moved := *s
	moved.Background = true
	return &moved
}

// unload stops and unloads the service if it is loaded.
func (launchd) unload(ctx context.Context, s *Service) error {
	if _, err := s.host.Run(ctx, "launchctl", "print", s.Target()); err != nil {
		return ctx.Err()
	}
	return s.control(ctx, "launchctl", "bootout", s.Target())
}

func (l launchd) start(ctx context.Context, s *Service) error {
	if err := l.unload(ctx, s); err != nil {
		return err
	}
	if err := s.control(ctx, "launchctl", "enable", s.Target()); err != nil {
		return err
	}
	return s.control(ctx, "launchctl", "bootstrap", s.Domain(), s.File)
}

func (l launchd) remove(ctx context.Context, s *Service) error {
	if err := l.unload(ctx, s); err != nil {
		return err
	}
	return s.removeFile(ctx)
}

var launchdState = regexp.MustCompile(`(?m)^\s*state = (.+)$`)

func (launchd) inspect(ctx context.Context, s *Service, st *Status) error {
	st.State, st.NeedsLogin = "not loaded", !s.System
	out, _ := s.host.Run(ctx, "launchctl", "print", s.Target()) // fails for a service that is not loaded
	if m := launchdState.FindStringSubmatch(out); m != nil {
		st.State = m[1]
	}
	st.Running = st.State == "running"
	return ctx.Err()
}
