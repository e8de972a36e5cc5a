package node

import (
	"context"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// documented lists the errors that the doc comments of methods may name.
var documented = map[string]error{
	"ErrUnknownJob": ErrUnknownJob, "ErrUnknownTask": ErrUnknownTask, "ErrNotFound": ErrNotFound, "ErrNotFinished": ErrNotFinished,
	"ErrJobFailed": ErrJobFailed, "ErrEnded": ErrEnded, "ErrNoCapableNode": ErrNoCapableNode, "ErrInUse": ErrInUse, "ErrNowhere": ErrNowhere,
	"ErrNotDrained": ErrNotDrained, "ErrRegionFull": ErrRegionFull, "ErrNotAdmin": ErrNotAdmin,
	"ErrRemoved": ErrRemoved, "ErrInput": ErrInput, "ErrClosed": ErrClosed,
	"ErrNoKey": ErrNoKey, "ErrChanged": ErrChanged, "ErrMaybe": ErrMaybe, "ErrUnreachable": ErrUnreachable, "ErrNotFolder": ErrNotFolder,
	"ErrIsFolder": ErrIsFolder, "ErrNotEmpty": ErrNotEmpty, "ErrNotPinned": ErrNotPinned, "ErrNoIPFS": ErrNoIPFS, "ErrNoIPFSPeer": ErrNoIPFSPeer,
	"ErrNotSubmitter": ErrNotSubmitter, "ErrNotOnIPFS": ErrNotOnIPFS, "ErrForeign": ErrForeign,
	"ErrNotPublished": ErrNotPublished, "fs.ErrNotExist": fs.ErrNotExist, "fs.ErrExist": fs.ErrExist,
}

// docComments returns the doc comments of this package, keyed by "Type" and "Type.Method".
func docComments(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	files, err := filepath.Glob("*.go")
	must(t, err)
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		must(t, err)
		for _, d := range file.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				if d.Recv != nil {
					if star, is := d.Recv.List[0].Type.(*ast.StarExpr); is {
						if name, is := star.X.(*ast.Ident); is { // not a generic type
							out[name.Name+"."+d.Name.Name] = d.Doc.Text()
						}
					}
				}
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					if ty, is := spec.(*ast.TypeSpec); is {
						out[ty.Name.Name] = d.Doc.Text() + ty.Doc.Text()
					}
				}
			}
		}
	}
	return out
}

var sentinel = regexp.MustCompile(`\b(fs\.)?Err[A-Z]\w+`)

// isDocumented reports whether one of the comments names err.
func isDocumented(err error, texts ...string) bool {
	for _, text := range texts {
		for _, name := range sentinel.FindAllString(text, -1) {
			if known := documented[name]; known != nil && errors.Is(err, known) {
				return true
			}
		}
	}
	return false
}

// receivers returns the node and the values of this package's types that its methods return.
func receivers(n *Node) map[string]reflect.Value {
	out := map[string]reflect.Value{"Node": reflect.ValueOf(n)}
	for i := range reflect.TypeOf(n).NumMethod() {
		f := reflect.ValueOf(n).Method(i)
		if f.Type().NumIn() > 0 || f.Type().NumOut() != 1 {
			continue
		}
		if is := f.Type().Out(0); is.Kind() == reflect.Pointer && is.Elem().PkgPath() == reflect.TypeFor[Node]().PkgPath() {
			out[is.Elem().Name()] = f.Call(nil)[0]
		}
	}
	return out
}

type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

// invalidValue returns a meaningless argument of the given type.
func invalidValue(ctx context.Context, is reflect.Type) reflect.Value {
	switch is {
	case reflect.TypeFor[context.Context]():
		return reflect.ValueOf(ctx)
	case reflect.TypeFor[io.Writer]():
		return reflect.ValueOf(io.Discard)
	case reflect.TypeFor[io.Reader]():
		return reflect.ValueOf(brokenReader{})
	case reflect.TypeFor[protocol.CID]():
		return reflect.ValueOf(protocol.CID("nonsense"))
	case reflect.TypeFor[peer.ID]():
		return reflect.ValueOf(peer.ID("nonsense"))
	}
	switch is.Kind() {
	case reflect.String:
		return reflect.ValueOf("/no such\x00thing").Convert(is)
	case reflect.Int, reflect.Int64:
		return reflect.ValueOf(-7).Convert(is)
	case reflect.Struct:
		out := reflect.New(is).Elem()
		for i := range is.NumField() {
			if is.Field(i).IsExported() {
				out.Field(i).Set(invalidValue(ctx, is.Field(i).Type))
			}
		}
		return out
	case reflect.Func:
		return reflect.MakeFunc(is, func([]reflect.Value) []reflect.Value {
			out := make([]reflect.Value, is.NumOut())
			for i := range out {
				out[i] = reflect.Zero(is.Out(i))
			}
			return out
		})
	}
	return reflect.Zero(is)
}

// TestMethodsReturnDocumentedErrors calls every method with invalid arguments, with a canceled
// context, and after Close. Each call must return, and any error must be one that its doc comment
// names.
func TestMethodsReturnDocumentedErrors(t *testing.T) {
	t.Parallel()
	docs := docComments(t)
	live, closed := startNode(t, nil, Config{}), startNode(t, nil, Config{})
	must(t, closed.Close())
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, tt := range []struct {
		name string
		n    *Node
		ctx  context.Context // nil for one with a short timeout
		want error           // allowed in addition to the documented errors
	}{
		{"nonsense", live, nil, nil},
		{"ended context", live, ended, context.Canceled},
		{"closed", closed, nil, ErrClosed},
	} {
		if tt.ctx == nil { // some methods run until it expires
			soon, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			tt.ctx = soon
		}
		called := 0
		var wg sync.WaitGroup
		for of, value := range receivers(tt.n) {
			for i := range value.NumMethod() {
				name, f := of+"."+value.Type().Method(i).Name, value.Method(i)
				if tt.n == live && slices.Contains([]string{"Node.Close", "Node.Kill", "Node.Drain", "Node.Shutdown"}, name) {
					continue // it would stop the node during the other calls
				}
				called++
				wg.Go(func() {
					returned := make(chan struct{})
					go func() {
						defer close(returned)
						defer func() {
							if p := recover(); p != nil {
								t.Errorf("%s: %s panics: %v", tt.name, name, p)
							}
						}()
						args := make([]reflect.Value, f.Type().NumIn())
						for k := range args {
							args[k] = invalidValue(tt.ctx, f.Type().In(k))
						}
						for _, out := range f.Call(args) {
							if err, is := out.Interface().(error); is && !errors.Is(err, ErrInput) && (tt.want == nil || !errors.Is(err, tt.want)) &&
								!isDocumented(err, docs[name], docs[of]) && !(tt.want == nil && tt.ctx.Err() != nil && errors.Is(err, tt.ctx.Err())) {
								t.Errorf("%s: %s fails with %v, which its comment does not name", tt.name, name, err)
							}
						}
					}()
					select {
					case <-returned:
					case <-time.After(testTimeout):
						t.Errorf("%s: %s does not return", tt.name, name)
					}
				})
			}
		}
		wg.Wait()
		if called < 70 {
			t.Errorf("%s: only %d methods were called", tt.name, called)
		}
	}
}
