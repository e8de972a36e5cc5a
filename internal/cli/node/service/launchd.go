package service

import (
	"bytes"
	"context"
	"encoding/xml"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/template"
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
	<key>Label</key><string>{{html .Label}}</string>
	<key>ProgramArguments</key>
	<array>{{range .Args}}
		<string>{{html .}}</string>{{end}}
	</array>
	<key>EnvironmentVariables</key>
	<dict>{{range $name, $value := .Env}}
		<key>{{html $name}}</key><string>{{html $value}}</string>{{end}}
	</dict>{{with .User}}
	<key>UserName</key><string>{{html .}}</string>{{end}}
	<key>StandardErrorPath</key><string>{{html .Log}}</string>
	<key>RunAtLoad</key><true/>
	<key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
	<key>ThrottleInterval</key><integer>30</integer>
	<key>ExitTimeOut</key><integer>{{.KillAfter}}</integer>
</dict>
</plist>
`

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
	var out bytes.Buffer
	err = template.Must(template.New("plist").Parse(plistFormat)).Execute(&out, map[string]any{
		"Label": s.Name, "Args": args, "Env": env, "User": user, "Log": log, "KillAfter": c.killAfter(),
	})
	return out.Bytes(), err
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
