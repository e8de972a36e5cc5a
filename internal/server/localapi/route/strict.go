package route

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"

	"github.com/meshnode/meshnode/api"
)

// A node keeps running while its binary is upgraded, so a client may set fields that the node does
// not know. Ignoring one, such as a job's dependencies, would give a wrong result. A field that
// has its zero value asks for nothing, and is never refused.

// HeaderStrict in a request asks the node to refuse fields that it does not know. In a response, it
// says that the node does so when asked.
const HeaderStrict = "X-Meshnode-Strict"

// setFields decodes JSON without the fields that have their zero value.
func setFields(body []byte) (v any, err error) {
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	err = d.Decode(&v)
	prune(v)
	return v, err
}

// prune removes the zero fields from the objects in v, and reports whether v is then zero itself.
func prune(v any) (zero bool) {
	switch v := v.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, field any) bool { return prune(field) })
		return len(v) == 0
	case []any:
		for _, element := range v {
			prune(element)
		}
		return len(v) == 0
	case json.Number:
		n, err := v.Float64()
		return err == nil && n == 0
	}
	return v == nil || v == false || v == ""
}

// DecodeJSON decodes the JSON of a request into the pointer v. If the client has asked for it,
// an unknown field is ErrOldNode.
func DecodeJSON(r *http.Request, body []byte, v any) error {
	if err := json.Unmarshal(body, v); err != nil {
		return fmt.Errorf("%w: decoding the request: %w", api.ErrInput, err)
	}
	if r.Header.Get(HeaderStrict) == "" {
		return nil
	}
	set, _ := setFields(body)   // it has just been decoded
	body, _ = json.Marshal(set) // likewise
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(reflect.New(reflect.TypeOf(v).Elem()).Interface()); err != nil {
		return fmt.Errorf("%w, and would ignore a part of the request: %w", ErrOldNode, err)
	}
	return nil
}
