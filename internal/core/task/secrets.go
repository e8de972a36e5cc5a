package task

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/gofunc"
	"github.com/meshnode/meshnode/internal/core/task/redact"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// openSecrets decrypts the job's secrets if the task runs any of the user's programs. The values
// stay in memory, and only for the duration of the task.
func (t *running) openSecrets(ctx context.Context) (err error) {
	t.secrets, err = t.openEnvelope(ctx, t.get)
	return err
}

// openEnvelope returns the job's secrets and sealed variables, or none if the task runs no program that could read them.
func (a *assignment) openEnvelope(ctx context.Context, get storage.Getter) (secret.Contents, error) {
	m := a.w.Manifest
	if m.Secrets == nil || !slices.ContainsFunc(a.stage.Programs(), func(p *protocol.Program) bool { return p.Kind != protocol.Builtin }) {
		return secret.Contents{}, nil
	}
	if a.r.cfg.Keyring == nil {
		return secret.Contents{}, errors.New("this node has no key to decrypt secrets")
	}
	sealed, err := get.Get(ctx, m.Secrets.Envelope)
	if err != nil {
		return secret.Contents{}, Lost(m.Secrets.Envelope, err)
	}
	contents, err := a.r.cfg.Keyring.Open(m, sealed)
	if errors.Is(err, secret.ErrForeign) {
		return secret.Contents{}, &Failed{Kind: protocol.FailLoad, Text: err.Error(), cause: err}
	}
	return contents, err
}

// redacted returns f with the task's secrets removed from its log.
func (t *running) redacted(f Func) Func {
	if t.secrets.IsEmpty() {
		return f
	}
	return func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		w := redact.NewWriter(log, t.secrets.Redacted())
		defer w.Flush()
		return gofunc.CallRecovering(ctx, f, in, out, w) // a panic is logged too
	}
}

// redact removes the task's secrets from text that did not pass through a program's log writer, such
// as a function's error.
func (t *running) redact(text string) string { return redact.String(text, t.secrets.Redacted()) }
