package value

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"strings"
	"unicode/utf8"
)

var (
	// validText is like json.Marshal, but refuses invalid UTF-8 instead of replacing it with U+FFFD.
	validText = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false))

	// checkedMethods is validText for types that write their own JSON. Such a method may pass an invalid string to
	// json.Marshal, which no option reaches. So U+FFFD in its result counts as a replaced byte.
	checkedMethods = jsonv2.JoinOptions(validText, jsonv2.WithMarshalers(jsonv2.JoinMarshalers(
		jsonv2.MarshalToFunc(refuseReplacement[jsonv2.Marshaler]),
		jsonv2.MarshalToFunc(refuseReplacement[jsonv2.MarshalerTo]),
	)))
)

var errReplacement = errors.New("its JSON contains U+FFFD")

// refuseReplacement writes nothing. It returns errors.ErrUnsupported to let the encoder call the method as usual.
func refuseReplacement[T any](_ *jsontext.Encoder, v T) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}

	d := jsontext.NewDecoder(bytes.NewBuffer(data), json.DefaultOptionsV1())
	for {
		token, err := d.ReadToken()
		if err != nil {
			return errors.ErrUnsupported
		}
		if token.Kind() == '"' && strings.ContainsRune(token.String(), utf8.RuneError) {
			return errReplacement
		}
	}
}

// marshalUnchanged returns what json.Marshal does, or an error if that may have replaced bytes of v. A value with a real
// U+FFFD may fail too, so the caller then compares a decoded copy.
func marshalUnchanged(v any) ([]byte, error) { return jsonv2.Marshal(v, checkedMethods) }
