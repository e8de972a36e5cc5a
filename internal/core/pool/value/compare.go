package value

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
)

// compare returns an error that says where a decoded copy differs from the value. Both are pointers.
func compare(f Format, value, copied any) error {
	c := comparer{format: f}
	if d := c.values(reflect.ValueOf(value).Elem(), reflect.ValueOf(copied).Elem()); d != nil {
		return d
	}
	return nil
}

// difference is a place at which a copy differs.
type difference struct {
	path   []string // innermost first
	in     reflect.Type
	advice string
}

// maxPath bounds the steps that an error shows.
const maxPath = 12

func (d *difference) Error() string {
	where := "it"
	if len(d.path) > 0 {
		path := slices.Clone(d.path[:min(len(d.path), maxPath)])
		slices.Reverse(path)
		where = fmt.Sprintf("its part %s, of type %s,", strings.Join(path, ""), d.in)
	}
	return where + " would change" + d.advice
}

// within adds a step to the path of d.
func (d *difference) within(step string) *difference {
	d.path = append(d.path, step)
	return d
}

// comparer compares one value with its copy. The values that it gets are addressable, and may be read in full.
type comparer struct {
	format Format
	seen   map[[2]any]bool // the pairs of pointers that are being compared, or were equal
}

func (c *comparer) values(a, b reflect.Value) *difference {
	if c.trusts(a) {
		return nil
	}
	if same, decides := askType(a, b); decides {
		return differenceUnless(same, a)
	}

	switch a.Kind() {
	case reflect.Float32, reflect.Float64:
		return differenceUnless(a.Float() == b.Float() || math.IsNaN(a.Float()) && math.IsNaN(b.Float()), a)
	case reflect.Func:
		return differenceUnless(a.IsNil() == b.IsNil(), a)
	case reflect.Pointer:
		return c.pointers(a, b)
	case reflect.Interface:
		return c.interfaces(a, b)
	case reflect.Slice, reflect.Array:
		return c.lists(a, b)
	case reflect.Map:
		return c.maps(a, b)
	case reflect.Struct:
		if a.Type().ConvertibleTo(timeType) {
			return differenceUnless(timeOf(a).Equal(timeOf(b)), a)
		}
		if isMessage(a.Type()) {
			return messages(a, b)
		}
		return c.structs(a, b)
	}
	return differenceUnless(a.Equal(b), a)
}

// trusts reports whether the format relies on a value's own methods. Even correct methods cannot keep JSON from
// replacing invalid UTF-8.
func (c *comparer) trusts(v reflect.Value) bool {
	if !c.format.Loose || !encodesItself(v.Type(), c.format.First) {
		return false
	}
	if c.format.First != JSON {
		return true
	}
	_, err := marshalUnchanged(v.Addr().Interface())
	return err == nil
}

var timeType = reflect.TypeFor[time.Time]()

func timeOf(v reflect.Value) time.Time { return v.Convert(timeType).Interface().(time.Time) }

func differenceUnless(same bool, v reflect.Value) *difference {
	if same {
		return nil
	}
	return &difference{in: v.Type()}
}

func (c *comparer) pointers(a, b reflect.Value) *difference {
	if a.IsNil() || b.IsNil() || a.Pointer() == b.Pointer() {
		return differenceUnless(a.Pointer() == b.Pointer(), a)
	}

	pair := [2]any{a.Interface(), b.Interface()}
	if c.seen[pair] {
		return nil
	}
	if c.seen == nil {
		c.seen = map[[2]any]bool{}
	}
	c.seen[pair] = true
	return c.values(a.Elem(), b.Elem())
}

func (c *comparer) interfaces(a, b reflect.Value) *difference {
	if a.IsNil() && b.IsNil() {
		return nil
	}
	if !a.IsNil() && !b.IsNil() && a.Elem().Type() == b.Elem().Type() {
		return c.values(addressable(a.Elem()), addressable(b.Elem()))
	}
	if a.IsNil() {
		return &difference{in: a.Type()}
	}

	if c.format.Loose && c.convertsBack(a, b) {
		return nil
	}
	t := a.Elem().Type()
	return &difference{in: t, advice: fmt.Sprintf(", because an interface does not keep the type %s; declare that type", t)}
}

// convertsBack reports whether the generic value in the interface b has all of the one in a.
func (c *comparer) convertsBack(a, b reflect.Value) bool {
	data, err := c.format.First.encode(b.Interface())
	if err != nil || c.format.First == JSON && hasRoundedInteger(data) {
		return false
	}
	back := reflect.New(a.Elem().Type())
	return c.format.decode(data, back.Interface()) == nil && c.values(addressable(a.Elem()), back.Elem()) == nil
}

// hasRoundedInteger reports whether a JSON text has an integer that no float64 equals. The shortest form of a large
// float64 ends in zeros, so it can read like the integer that it has replaced.
func hasRoundedInteger(text []byte) bool {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	for {
		token, err := d.Token()
		if err != nil {
			return false
		}
		number, _ := token.(json.Number)
		if n, isInteger := new(big.Int).SetString(string(number), 10); isInteger {
			if _, accuracy := n.Float64(); accuracy != big.Exact {
				return true
			}
		}
	}
}

func (c *comparer) lists(a, b reflect.Value) *difference {
	if a.Len() != b.Len() {
		return &difference{in: a.Type()}
	}
	if a.Kind() == reflect.Slice && a.Type().Elem() == reflect.TypeFor[byte]() {
		return differenceUnless(bytes.Equal(a.Bytes(), b.Bytes()), a)
	}
	for i := range a.Len() {
		if d := c.values(a.Index(i), b.Index(i)); d != nil {
			return d.within(fmt.Sprintf("[%d]", i))
		}
	}
	return nil
}

func (c *comparer) maps(a, b reflect.Value) *difference {
	if a.Len() != b.Len() {
		return &difference{in: a.Type()}
	}
	for key, element := range a.Seq2() {
		other := b.MapIndex(key)
		if !other.IsValid() {
			other = c.findLoosely(b, key)
		}
		if !other.IsValid() {
			return &difference{in: a.Type(), advice: ", because one of its keys would"}
		}
		if d := c.values(addressable(element), addressable(other)); d != nil {
			return d.within("[…]") // a key may be a secret
		}
	}
	return nil
}

// findLoosely looks up a key as it would have arrived, such as a time without its monotonic clock.
func (c *comparer) findLoosely(m, key reflect.Value) (element reflect.Value) {
	sent, arrived := addressable(key), reflect.New(key.Type())
	data, err := c.format.First.encode(sent.Addr().Interface())
	if err != nil || c.format.decode(data, arrived.Interface()) != nil {
		return element
	}
	if !arrived.Elem().Comparable() || c.values(sent, arrived.Elem()) != nil {
		return element
	}
	return m.MapIndex(arrived.Elem())
}

func (c *comparer) structs(a, b reflect.Value) *difference {
	t := a.Type()
	for i := range t.NumField() {
		f := t.Field(i)
		if isLeftOut(f) {
			continue
		}
		d := c.values(readable(a.Field(i)), readable(b.Field(i)))
		if d == nil {
			continue
		}
		if !f.IsExported() {
			const advice = "; export the field %s of %s, tag it `json:\"-\"`, or keep it in the methods MarshalJSON and UnmarshalJSON"
			d.advice = fmt.Sprintf(advice, f.Name, t)
		}
		return d.within("." + f.Name)
	}
	return nil
}

// isMessage reports whether a struct is a protocol buffer. One that only embeds a message may have other fields too.
func isMessage(t reflect.Type) bool {
	if !reflect.PointerTo(t).Implements(reflect.TypeFor[proto.Message]()) {
		return false
	}
	for f := range t.Fields() {
		if f.Anonymous {
			return false
		}
	}
	return true
}

// messages compares protocol buffers. Only their library knows which of their unexported fields are data, and which caches.
func messages(a, b reflect.Value) *difference {
	if proto.Equal(a.Addr().Interface().(proto.Message), b.Addr().Interface().(proto.Message)) {
		return nil
	}
	return &difference{in: a.Type(), advice: "; send the bytes from proto.Marshal instead"}
}

// readable lifts the restriction on reading an unexported field.
func readable(v reflect.Value) reflect.Value {
	if v.CanInterface() {
		return v
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

func addressable(v reflect.Value) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}
