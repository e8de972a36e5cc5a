package value

import (
	"encoding/json"
	"fmt"
	"math"
)

// IsJSON reports whether Marshal has encoded a value of the format Exact as JSON.
func IsJSON(data []byte) bool {
	used, _ := cutMark(JSON, data)
	return used == JSON
}

// Show returns a value of the format Exact as JSON for people, without knowing its type. Of a value in CBOR, it replaces what
// JSON cannot hold: invalid UTF-8 becomes U+FFFD, and keys and numbers such as NaN become strings.
func Show(data []byte) (json.RawMessage, error) {
	used, rest := cutMark(JSON, data)
	if used == JSON {
		var checked json.RawMessage
		err := json.Unmarshal(rest, &checked)
		return checked, err
	}
	var v shown
	if err := decodeModes[OfPool].Unmarshal(rest, &v); err != nil {
		return nil, err
	}
	return json.Marshal(v.plain)
}

// shown decodes any CBOR into what encoding/json can write. The decoder's own generic form has no room for a key that is
// a struct.
type shown struct{ plain any }

// The major types of CBOR that contain other values.
const (
	majorArray = 4
	majorMap   = 5
)

// UnmarshalCBOR implements cbor.Unmarshaler.
func (s *shown) UnmarshalCBOR(data []byte) error {
	mode := decodeModes[OfPool]
	switch data[0] >> 5 {
	case majorArray:
		var list []shown
		err := mode.Unmarshal(data, &list)
		plain := make([]any, len(list))
		for i, element := range list {
			plain[i] = element.plain
		}
		s.plain = plain
		return err
	case majorMap:
		var pairs map[shownKey]shown
		err := mode.Unmarshal(data, &pairs)
		plain := make(map[string]any, len(pairs))
		for key, element := range pairs {
			plain[key.text] = element.plain
		}
		s.plain = plain
		return err
	}

	err := mode.Unmarshal(data, &s.plain)
	switch v := s.plain.(type) {
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			s.plain = fmt.Sprint(v)
		}
	case []byte:
		if json.Valid(v) && (v[0] == '{' || v[0] == '[') { // probably a json.RawMessage, which base64 would hide
			s.plain = json.RawMessage(v)
		}
	}
	return err
}

// shownKey is the text of a map's key.
type shownKey struct{ text string }

// UnmarshalCBOR implements cbor.Unmarshaler.
func (k *shownKey) UnmarshalCBOR(data []byte) error {
	var key shown
	if err := key.UnmarshalCBOR(data); err != nil {
		return err
	}
	text, isText := key.plain.(string)
	if !isText {
		encoded, _ := json.Marshal(key.plain) // it has only what JSON can hold
		text = string(encoded)
	}
	k.text = text
	return nil
}
