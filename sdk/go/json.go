package gearmesh

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// marshal is json.Marshal, but fails if data would be lost. It returns the text even then.
func marshal(value any, reader audience) ([]byte, error) {
	data, err := json.Marshal(value)
	// Each other loss leaves this trace, so most values need no search.
	if err == nil && !traitsOf(reflect.TypeOf(value)).mayLose && !bytes.Contains(data, []byte(`\ufffd`)) {
		return data, nil
	}
	if reader.findLoss(reflect.ValueOf(value), 0) == nil {
		return data, err
	}
	// A type such as big.Int writes itself only if it has an address.
	pointer := reflect.New(reflect.TypeOf(value))
	pointer.Elem().Set(reflect.ValueOf(value))
	data, err = json.Marshal(pointer.Interface())
	if lost := reader.findLoss(pointer, 0); lost != nil {
		return data, lost
	}
	return data, err
}

// unmarshal is json.Unmarshal, but fails if data would be lost. An integer in an interface becomes an int64 or a json.Number if
// a float64 would change it.
func unmarshal(data []byte, target any) error {
	if (!utf8.Valid(data) || hasLoneSurrogate(data)) && json.Valid(data) {
		return errors.New("a string is not valid Unicode, for example because it was cut inside a character")
	}
	if !hasLongNumber(data) || !json.Valid(data) {
		if err := json.Unmarshal(data, target); err != nil {
			return withoutContent(err)
		}
	} else {
		if err := decodeExactly(data, target); err != nil {
			return err
		}
		convertNumbers(reflect.ValueOf(target))
	}
	var content any
	if t := reflect.TypeOf(target); traitsOf(t).mayDrop && decodeExactly(data, &content) == nil {
		if lost := findDropped(t, content); lost != nil {
			return lost
		}
	}
	return nil
}

func decodeExactly(data []byte, target any) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	return decoder.Decode(target)
}

// escapes matches the escapes of JSON that contain a surrogate or could be taken for one. Only a lone surrogate has 6 bytes.
var escapes = regexp.MustCompile(`(?i)\\\\|\\ud[89ab]..\\ud[c-f]..|\\ud[89a-f]..`)

func hasLoneSurrogate(data []byte) bool {
	return bytes.Contains(data, []byte(`\u`)) &&
		slices.ContainsFunc(escapes.FindAll(data, -1), func(escape []byte) bool { return len(escape) == 6 })
}

var quotedCharacter = regexp.MustCompile(`^invalid character '.[^ ]*'`)

// withoutContent replaces the character that a syntax error quotes by its position. The result still wraps a *json.SyntaxError.
func withoutContent(err error) error {
	syntax, ok := err.(*json.SyntaxError)
	if !ok || !quotedCharacter.MatchString(err.Error()) {
		return err
	}
	expectation := quotedCharacter.ReplaceAllString(err.Error(), "")
	return fmt.Errorf("invalid character at byte %d%s%w", syntax.Offset, expectation, &json.SyntaxError{Offset: syntax.Offset})
}

// hasLongNumber reports whether 16 digits follow one another. A float64 holds each shorter integer.
func hasLongNumber(data []byte) bool {
	digits := 0
	for _, b := range data {
		if b < '0' || b > '9' {
			digits = 0
		} else if digits++; digits == 16 {
			return true
		}
	}
	return false
}

// convertNumbers replaces each json.Number that the decoder has stored in an interface.
func convertNumbers(v reflect.Value) {
	if v.CanAddr() && reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if inner := v.Elem(); v.Kind() == reflect.Interface && v.CanSet() && inner.IsValid() && inner.Type() == reflect.TypeFor[json.Number]() {
			v.Set(reflect.ValueOf(exactNumber(json.Number(inner.String()))))
		} else {
			convertNumbers(inner)
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			convertNumbers(v.Index(i))
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.Tag.Get("json") != "-" && (field.IsExported() || field.Anonymous && reflect.Indirect(value).Kind() == reflect.Struct) {
				convertNumbers(value)
			}
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			settable := reflect.New(element.Type()).Elem()
			settable.Set(element)
			convertNumbers(settable)
			v.SetMapIndex(key, settable)
		}
	}
}

func exactNumber(number json.Number) any {
	text := number.String()
	f, err := number.Float64()
	// A float64 must both hold an integer and be written with its digits again.
	isShortest := strconv.FormatFloat(f, 'f', -1, 64) == text
	if err == nil && (strings.ContainsAny(text, ".eE") || isShortest && strconv.FormatFloat(f, 'f', 0, 64) == text) {
		return f
	}
	if whole, err := number.Int64(); err == nil {
		return whole
	}
	if isShortest {
		return f
	}
	return number
}
