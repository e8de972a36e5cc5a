package value

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
)

// checkNumbers returns an error if decoding data into *v has rounded a number. That happens if the sender's type has
// an integer or a float64 where the receiver's has a smaller floating-point type, and the decoders do not report it.
func (n Notation) checkNumbers(data []byte, v any) error {
	if !mayHoldFloat(reflect.TypeOf(v), map[reflect.Type]bool{}) {
		return nil
	}
	defer func() { _ = recover() }() // the type's methods may panic, as if it could not be encoded
	again, err := n.encode(v)
	if err != nil || bytes.Equal(again, data) {
		return nil // a type that cannot be encoded may still be received
	}

	kept := n.numbersIn(again)
	for number := range n.numbersIn(data) {
		if number != "0" && !kept[number] { // the receiver may omit zeros
			return fmt.Errorf("it would round the number %s", number)
		}
	}
	return nil
}

func mayHoldFloat(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true

	switch t.Kind() {
	case reflect.Float32, reflect.Float64, reflect.Interface:
		return true
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return mayHoldFloat(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if (f.IsExported() || f.Anonymous) && mayHoldFloat(f.Type, seen) {
				return true
			}
		}
	}
	return false
}

// numbersIn returns the numbers of an encoded value as decimals. It finds none in a value that has no generic form.
func (n Notation) numbersIn(data []byte) map[string]bool {
	var generic any
	if n == JSON {
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		_ = d.Decode(&generic)
	} else {
		_ = decodeModes[OfPool].Unmarshal(data, &generic)
	}

	numbers := map[string]bool{}
	addNumbers(numbers, generic)
	return numbers
}

func addNumbers(to map[string]bool, generic any) {
	switch v := generic.(type) {
	case json.Number, int64, uint64:
		to[fmt.Sprint(v)] = true
	case float64:
		to[strconv.FormatFloat(v, 'f', -1, 64)] = true
	case []any:
		for _, element := range v {
			addNumbers(to, element)
		}
	case map[string]any, map[any]any:
		for _, element := range reflect.ValueOf(v).Seq2() {
			addNumbers(to, element.Interface())
		}
	}
}
