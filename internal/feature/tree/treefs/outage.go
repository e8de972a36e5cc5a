package treefs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/stream"
)

// ErrOutage reports that an operation has failed throughout Options.Grace, or that its outcome is unknown. It wraps
// none of the tree's errors, so no caller takes it for an answer.
var ErrOutage = errors.New("the nodes that have the data are out of reach")

// outageBackoff spaces the attempts of an operation during an outage.
var outageBackoff = backoff.Policy{First: 100 * time.Millisecond, Max: 2 * time.Second}

// answers are the errors that waiting does not change. An outage has too many to list.
var answers = []error{
	fs.ErrNotExist, fs.ErrExist, fs.ErrPermission, api.ErrInput, api.ErrIsFolder, api.ErrNotFolder, api.ErrNotEmpty,
	api.ErrChanged, api.ErrDiskFull, syscall.ENOSPC,
}

// ownEffects are the errors with which a change can fail because an earlier attempt has taken effect.
var ownEffects = []error{fs.ErrNotExist, fs.ErrExist, api.ErrChanged}

func isAny(err error, targets []error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// isAnswer reports whether the result of an operation, which may be nil, is final.
func isAnswer(err error) bool {
	return err == nil || isAny(err, answers) && !errors.Is(err, api.ErrUnreachable)
}

// retrier repeats operations during an outage.
type retrier struct{ grace time.Duration }

// retry calls attempt until it has an answer, for up to the grace after its first failure.
func (r retrier) retry(ctx context.Context, attempt func() error) error {
	err := attempt()
	deadline := time.Now().Add(r.grace)
	for delay := outageBackoff.First; !isAnswer(err); delay = outageBackoff.Next(delay) {
		again := time.Now().Before(deadline) && lifetime.Sleep(ctx, delay)
		if errors.Is(ctx.Err(), context.Canceled) {
			return ctx.Err()
		}
		if !again {
			return fmt.Errorf("%w: %v", ErrOutage, err)
		}
		err = attempt()
	}
	return err
}

// retryChange is like retry for an operation that may take effect although it fails.
func (r retrier) retryChange(ctx context.Context, attempt func() error) error {
	attempts := 0
	err := r.retry(ctx, func() error {
		attempts++
		return attempt()
	})
	if attempts > 1 && isAny(err, ownEffects) {
		return fmt.Errorf("%w: an interrupted change may have taken effect: %v", ErrOutage, err)
	}
	return err
}

// retryingTree is a tree that waits out outages. It does not repeat Write, whose input can be read only once, nor
// Copied, which waits by itself.
type retryingTree struct {
	Tree
	retrier
}

func (t retryingTree) Stat(ctx context.Context, path string) (info api.FileInfo, err error) {
	err = t.retry(ctx, func() (err error) {
		info, err = t.Tree.Stat(ctx, path)
		return err
	})
	return info, err
}

func (t retryingTree) List(ctx context.Context, path string) (all []api.FileInfo, err error) {
	err = t.retry(ctx, func() (err error) {
		all, err = t.Tree.List(ctx, path)
		return err
	})
	return all, err
}

// Read continues after the bytes that earlier attempts have written. The length must not be negative.
func (t retryingTree) Read(ctx context.Context, info api.FileInfo, offset, length int64, w io.Writer) error {
	var written int64
	var refused error // by w
	counted := stream.Func(func(p []byte) (n int, _ error) {
		n, refused = w.Write(p)
		written += int64(n)
		return n, refused
	})
	err := t.retry(ctx, func() error {
		err := t.Tree.Read(ctx, info, offset+written, length-written, counted)
		if refused != nil {
			return nil
		}
		return err
	})
	return errors.Join(err, refused)
}

// WriteHere needs a reader that can seek. Saving the same content again creates no conflict file.
func (t retryingTree) WriteHere(ctx context.Context, info api.FileInfo, r io.Reader) (saved api.FileInfo, err error) {
	content, ok := r.(io.Seeker)
	if !ok {
		return saved, fmt.Errorf("%w: the content of %s must be seekable", api.ErrInput, info.Path)
	}
	err = t.retryChange(ctx, func() (err error) {
		if _, err := content.Seek(0, io.SeekStart); err != nil {
			return err
		}
		saved, err = t.Tree.WriteHere(ctx, info, r)
		return err
	})
	return saved, err
}

func (t retryingTree) Mkdir(ctx context.Context, path string, mode fs.FileMode, parents bool) error {
	return t.retryChange(ctx, func() error { return t.Tree.Mkdir(ctx, path, mode, parents) })
}

func (t retryingTree) Symlink(ctx context.Context, target, path string) error {
	return t.retryChange(ctx, func() error { return t.Tree.Symlink(ctx, target, path) })
}

func (t retryingTree) SetAttributes(ctx context.Context, path string, mode *fs.FileMode, modTime *time.Time) error {
	return t.retry(ctx, func() error { return t.Tree.SetAttributes(ctx, path, mode, modTime) })
}

func (t retryingTree) Remove(ctx context.Context, path string, all bool) error {
	return t.retryChange(ctx, func() error { return t.Tree.Remove(ctx, path, all) })
}

func (t retryingTree) Rename(ctx context.Context, from, to string) error {
	return t.retryChange(ctx, func() error { return t.Tree.Rename(ctx, from, to) })
}

func (t retryingTree) CopyNew(ctx context.Context, from, to string, move bool) error {
	return t.retryChange(ctx, func() error { return t.Tree.CopyNew(ctx, from, to, move) })
}

// retryingLeases waits out outages for locks. Retentions are renewed anyway, and a lock that is not released expires.
type retryingLeases struct {
	Leases
	retrier
}

func (l retryingLeases) Lock(ctx context.Context, q api.LockRequest) (ok bool, err error) {
	if q.Op == api.LockRelease {
		ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
		defer cancel()
		return l.Leases.Lock(ctx, q)
	}
	err = l.retry(ctx, func() (err error) {
		ok, err = l.Leases.Lock(ctx, q)
		return err
	})
	return ok, err
}
