package ops

import (
	"encoding/json"
	"unicode/utf8"
)

// RawString is an argument that may hold any bytes. Valid UTF-8 is encoded as a JSON string.
// Anything else is encoded as {"base64": ...}, because encoding/json would replace invalid bytes.
type RawString string

type base64Object struct {
	Bytes []byte `json:"base64"`
}

// MarshalJSON implements json.Marshaler.
func (s RawString) MarshalJSON() ([]byte, error) {
	if utf8.ValidString(string(s)) {
		return json.Marshal(string(s))
	}
	return json.Marshal(base64Object{[]byte(s)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *RawString) UnmarshalJSON(data []byte) error {
	var object base64Object
	if json.Unmarshal(data, &object) == nil && object.Bytes != nil {
		*s = RawString(object.Bytes)
		return nil
	}
	return json.Unmarshal(data, (*string)(s))
}

// RawStrings is a list whose elements are encoded like RawString.
type RawStrings []string

// MarshalJSON implements json.Marshaler.
func (l RawStrings) MarshalJSON() ([]byte, error) {
	var list []RawString
	for _, s := range l {
		list = append(list, RawString(s))
	}
	return json.Marshal(list)
}

// UnmarshalJSON implements json.Unmarshaler.
func (l *RawStrings) UnmarshalJSON(data []byte) error {
	var list []RawString
	err := json.Unmarshal(data, &list)
	*l = nil
	for _, s := range list {
		*l = append(*l, string(s))
	}
	return err
}
