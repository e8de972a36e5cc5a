package value

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/fxamacker/cbor/v2"
)

// A plain type is one whose values both notations keep or refuse, so that they need not be decoded and compared. When in
// doubt, a type is not plain.

var plainTypes sync.Map // reflect.Type -> bool

func isPlain(t reflect.Type) bool {
	if known, ok := plainTypes.Load(t); ok {
		return known.(bool)
	}
	plain := isPlainWithin(t, nil)
	plainTypes.Store(t, plain)
	return plain
}

// isPlainWithin is isPlain for a type inside others.
func isPlainWithin(t reflect.Type, around []reflect.Type) bool {
	if hasOwnEncoding(t) || hasNewerMethods(t) || slices.Contains(around, t) {
		return false
	}
	around = append(slices.Clip(around), t)

	switch kind := t.Kind(); {
	case reflect.Bool <= kind && kind <= reflect.Float64, kind == reflect.String:
		return true
	case kind == reflect.Slice, kind == reflect.Array:
		return isPlainWithin(t.Elem(), around)
	case kind == reflect.Map:
		return t.Key().Kind() != reflect.Pointer && isPlainWithin(t.Key(), around) && isPlainWithin(t.Elem(), around)
	case kind == reflect.Pointer:
		mayBeNull := slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, t.Elem().Kind())
		return !mayBeNull && isPlainWithin(t.Elem(), around)
	case kind == reflect.Struct:
		return hasPlainFields(t, around)
	}
	return false
}

var plainTag = regexp.MustCompile(`^(\w*)(,omitempty)?$`)

func hasPlainFields(t reflect.Type, around []reflect.Type) bool {
	names := map[string]bool{}
	for f := range t.Fields() {
		if f.Name == "_" {
			continue
		}
		tag := plainTag.FindStringSubmatch(f.Tag.Get("json"))
		if !f.IsExported() || f.Anonymous || tag == nil || f.Tag.Get("cbor") != "" {
			return false
		}
		name := strings.ToLower(cmp.Or(tag[1], f.Name))
		if names[name] || !isPlainWithin(f.Type, around) {
			return false
		}
		names[name] = true
	}
	return true
}

// methods are the interfaces with which a type takes over its encoding.
type methods struct{ marshaler, unmarshaler reflect.Type }

func methodsOf[M, U any]() methods { return methods{reflect.TypeFor[M](), reflect.TypeFor[U]()} }

var (
	binaryMethods = methodsOf[encoding.BinaryMarshaler, encoding.BinaryUnmarshaler]()
	textMethods   = methodsOf[encoding.TextMarshaler, encoding.TextUnmarshaler]()
	cborMethods   = []methods{methodsOf[cbor.Marshaler, cbor.Unmarshaler](), binaryMethods, textMethods}
	// methodsIn lists those that each notation uses, the preferred first.
	methodsIn = [...][]methods{
		JSON:       {methodsOf[json.Marshaler, json.Unmarshaler](), textMethods},
		CBOR:       cborMethods,
		objectCBOR: cborMethods,
	}
)

// hasOwnEncoding reports whether any notation treats a type specially.
func hasOwnEncoding(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	hasEither := func(m methods) bool { return pointer.Implements(m.marshaler) || pointer.Implements(m.unmarshaler) }
	return t == reflect.TypeFor[json.Number]() || slices.ContainsFunc(slices.Concat(methodsIn[:]...), hasEither)
}

// hasNewerMethods reports whether a type has a method that encoding/json calls only since Go 1.27.
func hasNewerMethods(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	_, writes := pointer.MethodByName("MarshalJSONTo")
	_, reads := pointer.MethodByName("UnmarshalJSONFrom")
	return writes || reads || pointer.Implements(reflect.TypeFor[encoding.TextAppender]())
}

// encodesItself reports whether a type has both methods for a notation. Those of an embedded field do not count, because
// they know nothing of the other fields.
func encodesItself(t reflect.Type, n Notation) bool {
	if t.PkgPath() == "" { // it has no name, or is predeclared
		return false
	}
	pointer := reflect.PointerTo(t)
	hasBoth := func(m methods) bool { return pointer.Implements(m.marshaler) && pointer.Implements(m.unmarshaler) }
	if !slices.ContainsFunc(methodsIn[n], hasBoth) {
		return false
	}
	return t.Kind() != reflect.Struct || !slices.ContainsFunc(slices.Collect(t.Fields()), lendsEncoding)
}

func lendsEncoding(f reflect.StructField) bool {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return f.Anonymous && hasOwnEncoding(t)
}

// isLeftOut reports whether the author of a struct does not want a field to travel.
func isLeftOut(f reflect.StructField) bool {
	return f.Name == "_" || cmp.Or(f.Tag.Get("cbor"), f.Tag.Get("json")) == "-"
}

// isTooDeep reports whether the exported parts of v, at the given depth, go beyond what CBOR can hold.
func isTooDeep(v reflect.Value, depth int) bool {
	if depth > maxSteps {
		return true
	}
	if !v.IsValid() || isPlain(v.Type()) {
		return false
	}

	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return isTooDeep(v.Elem(), depth+1)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if isTooDeep(v.Index(i), depth+1) {
				return true
			}
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			if isTooDeep(key, depth+1) || isTooDeep(element, depth+1) {
				return true
			}
		}
	case reflect.Struct:
		for f, field := range v.Fields() {
			travels := (f.IsExported() || f.Anonymous) && !isLeftOut(f)
			if travels && isTooDeep(field, depth+1) {
				return true
			}
		}
	}
	return false
}
