package value

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"
)

// This file finds the values that need care in JSON. It looks at the values and never at their encoded text, which
// differs between releases of Go. For example, Go 1.26 writes an escape for an invalid byte, and Go 1.27 does not.

// jsonTraits says what the values of a type may contain, so that a search can skip the others.
type jsonTraits struct {
	marshals bool // a method of the type writes its JSON
	text     bool // a string, or a type that marshals itself
}

var knownTraits sync.Map // reflect.Type -> jsonTraits

func traitsOf(t reflect.Type) jsonTraits {
	if known, ok := knownTraits.Load(t); ok {
		return known.(jsonTraits)
	}
	traits := jsonTraits{marshals: marshalsJSON(t)}
	traits.add(t, map[reflect.Type]bool{})
	knownTraits.Store(t, traits)
	return traits
}

// add adds what t and the types inside it contain.
func (traits *jsonTraits) add(t reflect.Type, seen map[reflect.Type]bool) {
	if seen[t] || t == timeType {
		return
	}
	seen[t] = true
	if marshalsJSON(t) {
		traits.text = true
		return
	}

	switch t.Kind() {
	case reflect.String:
		traits.text = true
	case reflect.Interface:
		traits.text = true
	case reflect.Pointer, reflect.Slice, reflect.Array:
		traits.add(t.Elem(), seen)
	case reflect.Map:
		traits.add(t.Key(), seen)
		traits.add(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if !isInJSON(f) {
				continue
			}
			traits.add(f.Type, seen)
		}
	}
}

func marshalsJSON(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	_, streams := pointer.MethodByName("MarshalJSONTo")
	return streams || pointer.Implements(reflect.TypeFor[json.Marshaler]()) || pointer.Implements(textMethods.marshaler)
}

func isInJSON(f reflect.StructField) bool {
	return (f.IsExported() || f.Anonymous) && f.Tag.Get("json") != "-"
}

// losesBytes reports whether JSON replaces invalid UTF-8 anywhere in v. When in doubt, it returns true, and the caller
// compares a decoded copy.
func losesBytes(v reflect.Value) bool { return textSearch{}.finds(v) }

// textSearch looks for invalid UTF-8.
type textSearch struct{ depth int }

func (s textSearch) finds(v reflect.Value) bool {
	if !v.IsValid() {
		return false
	}
	if s.depth++; s.depth > maxSteps {
		return true
	}
	traits := traitsOf(v.Type())
	if !traits.text {
		return false
	}
	if !traits.marshals || !v.CanInterface() {
		return s.findsInParts(v)
	}

	receiver := v.Interface()
	if v.CanAddr() {
		receiver = v.Addr().Interface()
	}
	_, writesJSON := receiver.(json.Marshaler)
	if m, writesText := receiver.(encoding.TextMarshaler); writesText && !writesJSON {
		text, err := m.MarshalText()
		return err != nil || !utf8.Valid(text)
	}
	// The method may pass an invalid string to encoding/json, or write it safely, as a CID does.
	return decodesToReplacement(receiver)
}

func (s textSearch) findsInParts(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.String:
		return !utf8.ValidString(v.String())
	case reflect.Pointer, reflect.Interface:
		return s.finds(v.Elem())
	case reflect.Slice, reflect.Array:
		if !traitsOf(v.Type().Elem()).text {
			return false
		}
		for i := range v.Len() {
			if s.finds(v.Index(i)) {
				return true
			}
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			isInvalidName := key.Kind() == reflect.String && !utf8.ValidString(key.String()) // its methods are not used
			if isInvalidName || s.finds(key) || s.finds(element) {
				return true
			}
		}
	case reflect.Struct:
		return s.findsInFields(v)
	}
	return false
}

var jsonFields sync.Map // reflect.Type -> []int

func (s textSearch) findsInFields(v reflect.Value) bool {
	for _, i := range fieldsInJSON(v.Type()) {
		if s.finds(v.Field(i)) {
			return true
		}
	}
	return false
}

// fieldsInJSON returns the indexes of the fields of a struct that JSON encodes.
func fieldsInJSON(t reflect.Type) (indexes []int) {
	if known, ok := jsonFields.Load(t); ok {
		return known.([]int)
	}
	for i := range t.NumField() {
		if isInJSON(t.Field(i)) {
			indexes = append(indexes, i)
		}
	}
	jsonFields.Store(t, indexes)
	return indexes
}

// decodesToReplacement reports whether a reader of v's JSON gets a string that contains U+FFFD.
func decodesToReplacement(v any) bool {
	data, err := json.Marshal(v)
	if err != nil {
		return true
	}
	mayBeOne := func(b byte) bool { return b == '\\' || b >= utf8.RuneSelf }
	if !slices.ContainsFunc(data, mayBeOne) {
		return false
	}

	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	for {
		token, err := d.Token()
		if err != nil {
			return false
		}
		if text, _ := token.(string); strings.ContainsRune(text, utf8.RuneError) {
			return true
		}
	}
}
