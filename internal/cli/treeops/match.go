// Package treeops adds the conventions of cp, mv and the shell to the shared tree: patterns,
// copying into a directory, and merging with "DIR/.". It applies them to URLs too.
//
// The functions are safe for concurrent use, but none is atomic with respect to other writers.
package treeops

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

// HasWildcard reports whether name contains * or ?.
func HasWildcard(name string) bool { return strings.ContainsAny(name, "*?") }

// Expand expands the patterns in args, which the user's shell cannot do for the shared tree. As
// in a shell, a pattern without matches is kept, and the command then reports it as missing.
// Brackets in a path element without * or ? are a pattern only if no entry has the literal name.
func Expand(ctx context.Context, t *localapi.Tree, args []string) ([]string, error) {
	return expandAll(ctx, t, args, true)
}

// ExpandForRemoval is like Expand, for paths that will be removed or moved. It fails if brackets
// alone would select other names: browsers name files "photo [1].jpg", and removing that must
// never remove "photo 1.jpg". The error is not fs.ErrNotExist, so rm --force reports it too.
func ExpandForRemoval(ctx context.Context, t *localapi.Tree, args []string) ([]string, error) {
	return expandAll(ctx, t, args, false)
}

func expandAll(ctx context.Context, t *localapi.Tree, args []string, allowBrackets bool) ([]string, error) {
	var out []string
	for _, arg := range args {
		found, byBrackets, err := expand(ctx, t, arg)
		if err != nil {
			return nil, err
		}
		if byBrackets && !allowBrackets {
			return nil, cause.WithHint(
				fmt.Errorf("%s does not exist, but as a pattern it matches %s", arg, quantity.JoinUpTo(found, ", ", 1)),
				"rm and mv expand [...] only in a name that also has * or ?; name the paths instead. To list them: meshnode fs stat "+shellword.Path(arg))
		}
		out = append(out, found...)
	}
	return out, nil
}

// expand returns the paths that arg selects, or arg itself if there are none. byBrackets reports
// that the paths match only because brackets without * or ? were read as a pattern.
func expand(ctx context.Context, t *localapi.Tree, arg string) (found []string, byBrackets bool, err error) {
	brackets := strings.Contains(arg, "[")
	if HasWildcard(arg) {
		if found, err = match(ctx, t, namespace.EscapeBrackets(arg)); err != nil || len(found) > 0 {
			return found, false, err
		}
	} else if brackets {
		// The command reports any other error when it uses the path.
		if _, err := t.Stat(ctx, arg); !errors.Is(err, fs.ErrNotExist) {
			return []string{arg}, false, nil
		}
	}
	if brackets && namespace.EscapeBrackets(arg) != arg {
		if found, err = match(ctx, t, arg); err != nil || len(found) > 0 {
			return found, true, err
		}
	}
	return []string{arg}, false, nil
}

// match is like node.MatchTree, but a missing directory or a malformed pattern matches nothing.
func match(ctx context.Context, t *localapi.Tree, pattern string) ([]string, error) {
	found, err := node.MatchTree(ctx, t, pattern)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, path.ErrBadPattern) {
		return nil, nil
	}
	return found, err
}
