package value

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"strings"
)

// checkPortable returns an error if a build of another release of Go would not read v's JSON as this one does. The
// value must not contain itself.
func checkPortable(v reflect.Value) error {
	if !v.IsValid() || !traitsOf(v.Type()).unportable {
		return nil
	}

	switch t := v.Type(); t.Kind() {
	case reflect.Pointer, reflect.Interface:
		return checkPortable(v.Elem())
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if err := checkPortable(v.Index(i)); err != nil {
				return err
			}
		}
	case reflect.Map:
		if !isPortableKey(t.Key()) {
			return &json.UnsupportedTypeError{Type: t}
		}
		for _, element := range v.Seq2() {
			if err := checkPortable(element); err != nil {
				return err
			}
		}
	case reflect.Struct:
		for f, field := range v.Fields() {
			if !isInJSON(f) || isLeftOut(f) || isOmitted(f, field) {
				continue
			}
			if !hasPortableTag(f) {
				return fmt.Errorf("releases of Go differ on the json tag of the field %s of %s", f.Name, t)
			}
			if err := checkPortable(field); err != nil {
				return err
			}
		}
	}
	return nil
}

// isPortableKey reports whether Go 1.26 accepts a type of map keys. Go 1.27 also accepts floats and interfaces.
func isPortableKey(t reflect.Type) bool {
	isInteger := reflect.Int <= t.Kind() && t.Kind() <= reflect.Uintptr
	return isInteger || t.Kind() == reflect.String || t.Implements(textMethods.marshaler)
}

// unportableTag matches the names that Go 1.26 ignores, and the options that only Go 1.27 acts on.
var unportableTag = regexp.MustCompile(`^[^,]*[^,\pL\p{Nd}!#$%&()*+\-./:;<=>?@\[\]^_{|}~ ]|,(embed(,|$)|format:)`)

func hasPortableTag(f reflect.StructField) bool { return !unportableTag.MatchString(f.Tag.Get("json")) }

// isOmitted reports whether an option of its tag keeps a field out of the JSON. It knows only the cases that can hide a map.
func isOmitted(f reflect.StructField, field reflect.Value) bool {
	tag := f.Tag.Get("json")
	isEmptyMap := field.Kind() == reflect.Map && field.Len() == 0
	return isEmptyMap && strings.Contains(tag, ",omitempty") || strings.Contains(tag, ",omitzero") && field.IsZero()
}
