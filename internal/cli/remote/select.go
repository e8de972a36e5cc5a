package remote

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
	"github.com/minio/minio-go/v7"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
)

// MaxObjects limits the objects that one URL selects. It is also the limit of a file set.
const MaxObjects = 100_000

const (
	wildcards = "*?["
	// marker separates the part of a key that a task does not see from the part that it does, as in rsync.
	marker = "/./"
)

// Contents is the BaseName of a URL that stands for the entries of a directory.
const Contents = "."

// BaseName returns the name under which a URL is copied into a directory. It is Contents for a pattern, and
// for PREFIX/. as well.
func BaseName(url string) string {
	if location.Scheme(url) != location.S3 {
		if u, err := parseWeb(url); err == nil {
			return webName(u)
		}
		return unnamed
	}
	name := path.Base(url)
	if strings.ContainsAny(url, wildcards) || !isLocalName(name) {
		return Contents
	}
	return name
}

// isLocalName reports whether a name can be a path below a directory, and is the only spelling of that path.
func isLocalName(name string) bool {
	return fs.ValidPath(name) && name != "." && !strings.ContainsRune(name, 0)
}

// selectInBucket takes a key for an object if there is one, and otherwise for a prefix or a pattern.
func (c *Client) selectInBucket(ctx context.Context, url string) (Selection, error) {
	b, key, err := c.bucketOf(url)
	if err != nil {
		return Selection{}, err
	}
	hidden, shown, marked := strings.Cut("/"+key, marker)
	if marked {
		key = strings.TrimPrefix(hidden+"/"+shown, "/")
	}
	if path.Base(key) == "." {
		key = strings.TrimSuffix(key, ".")
	}
	s, parent, err := b.selectKey(ctx, key)
	if err != nil {
		return s, err
	}
	if marked {
		s.Dir = strings.Trim(strings.TrimPrefix("/"+parent, hidden), "/")
	}
	if s.Dir != "" && !isLocalName(s.Dir) {
		return s, badKey(key)
	}
	return s, nil
}

// selectKey also returns the part of the objects' keys that precedes their names.
func (b *bucket) selectKey(ctx context.Context, key string) (s Selection, parent string, err error) {
	missing := cause.Mark(errors.New("no object has this key or prefix"), fs.ErrNotExist)
	var empty *Selection // Hadoop marks a directory with an empty object, so a prefix takes precedence
	if dir, name := path.Split(key); name != "" {
		if !isLocalName(name) {
			return s, "", badKey(key)
		}
		info, err := b.stat(ctx, key)
		s, parent = Selection{Objects: []Object{b.object(name, info)}, Single: true}, dir
		switch {
		case err == nil && info.Size != 0:
			return s, parent, nil
		case err == nil:
			empty = &s
		case statusOf(err) == http.StatusForbidden: // the answer for a missing key, too
			missing = err
		case !errors.Is(err, fs.ErrNotExist):
			return s, "", err
		}
	}
	prefix := strings.TrimPrefix(strings.TrimSuffix(key, "/")+"/", "/")
	objects, err := b.objectsBelow(ctx, prefix, prefix, func(string) bool { return true })
	cannotList := statusOf(err) == http.StatusForbidden
	switch at := strings.IndexAny(key, wildcards); {
	case len(objects) > 0:
		return Selection{Dir: path.Base(b.name + "/" + prefix), Objects: objects}, prefix, nil
	case empty != nil && (err == nil || cannotList):
		return *empty, parent, nil
	case at >= 0 && (err == nil || cannotList):
		return b.selectPattern(ctx, key, at)
	case err != nil:
		return s, "", err
	}
	return s, "", missing
}

// selectPattern selects the objects that match a pattern, or are in a directory that does. At is the position
// of its first wildcard.
func (b *bucket) selectPattern(ctx context.Context, key string, at int) (s Selection, parent string, err error) {
	parent, _ = path.Split(key[:at])
	pattern := strings.NewReplacer("{", `\{`, "}", `\}`).Replace(key[len(parent):])
	if !doublestar.ValidatePattern(pattern) {
		return s, "", errors.New("no object has this key, and it is malformed as a pattern")
	}
	s.Pattern = true
	s.Objects, err = b.objectsBelow(ctx, parent, key[:at], func(name string) bool { return matches(pattern, name) })
	if err == nil && len(s.Objects) == 0 {
		err = cause.Mark(errors.New("no object matches this pattern"), fs.ErrNotExist)
	}
	return s, parent, err
}

// matches reports whether a pattern matches a name or one of its directories. As in a shell, a final slash
// matches only directories, and a wildcard no leading dot.
func matches(pattern, name string) bool {
	pattern, onlyDirs := strings.CutSuffix(pattern, "/")
	elements := strings.Split(name, "/")
	for i, element := range elements {
		isFile := i == len(elements)-1
		isHidden := strings.HasPrefix(element, ".") && !spellsDot(pattern, element)
		if isHidden || isFile && onlyDirs {
			return false
		}
		bringsDir := !isFile && (onlyDirs || !strings.Contains(pattern, "**"))
		if (isFile || bringsDir) && doublestar.MatchUnvalidated(pattern, strings.Join(elements[:i+1], "/")) {
			return true
		}
	}
	return false
}

func spellsDot(pattern, element string) bool {
	return slices.ContainsFunc(strings.Split(pattern, "/"), func(part string) bool {
		return strings.HasPrefix(part, ".") && doublestar.MatchUnvalidated(part, element)
	})
}

// objectsBelow lists the keys that start with prefix, and returns the wanted objects by their names below
// parent. The server chooses the keys, so it fails for one that is not the path of a file.
func (b *bucket) objectsBelow(ctx context.Context, parent, prefix string, wanted func(name string) bool) ([]Object, error) {
	var objects []Object
	var refused error
	err := b.list(ctx, prefix, func(info minio.ObjectInfo) bool {
		name, below := strings.CutPrefix(info.Key, parent)
		marksDirectory := strings.HasSuffix(info.Key, "/") && info.Size == 0
		switch {
		case marksDirectory || below && !wanted(name):
		case !below || !isLocalName(name):
			refused = badKey(info.Key)
		case len(objects) == MaxObjects:
			refused = fmt.Errorf("it selects more than %d objects; name a part of them at a time", MaxObjects)
		default:
			objects = append(objects, b.object(name, info))
		}
		return refused == nil
	})
	if err = errors.Join(err, refused); err != nil {
		return nil, err
	}
	return asTree(objects)
}

// asTree sorts objects, and drops the empty ones that only mark directories. It fails if a name is both a
// file and a directory.
func asTree(objects []Object) ([]Object, error) {
	dirs := map[string]bool{}
	for _, o := range objects {
		for dir := path.Dir(o.Name); dir != "." && !dirs[dir]; dir = path.Dir(dir) {
			dirs[dir] = true
		}
	}
	var files []Object
	for _, o := range objects {
		if !dirs[o.Name] {
			files = append(files, o)
		} else if o.Size != 0 {
			return nil, cause.WithHint(fmt.Errorf("%q is both an object and a prefix", o.Name), narrowHint)
		}
	}
	slices.SortFunc(files, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(files, func(a, b Object) bool { return a.Name == b.Name }), nil
}

const narrowHint = "rename the object, or leave it out with a longer prefix or a pattern"

func badKey(key string) error {
	return cause.WithHint(fmt.Errorf("the key %.200q cannot be the path of a file", key), narrowHint)
}
