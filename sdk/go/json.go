package gearmesh

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// depthMax ends the search in a value that contains itself.
const depthMax = 1000

// marshal is json.Marshal, but also returns the worst loss of data, or nil.
func marshal(value any) ([]byte, *loss, error) {
	data, err := json.Marshal(value)
	// Each other loss leaves one of these traces, so most values need no search.
	if err == nil && !mayHideFields(reflect.TypeOf(value)) && !bytes.Contains(data, []byte("{}")) && !bytes.Contains(data, []byte(`\ufffd`)) {
		return data, nil, nil
	}
	lost := findLoss(reflect.ValueOf(value), 0)
	if lost == nil || lost.kind == tooDeep {
		return data, nil, err
	}
	// A type such as big.Int writes itself only if it has an address.
	pointer := reflect.New(reflect.TypeOf(value))
	pointer.Elem().Set(reflect.ValueOf(value))
	if left := findLoss(pointer, 0); lost.exceeds(left) {
		if data, err := json.Marshal(pointer.Interface()); err == nil {
			return data, left, nil
		}
	} else if left.kind == lost.kind {
		lost = left
	}
	if err != nil && lost.kind == unwritable {
		err = lost
	}
	return data, lost, err
}

func writesItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() && v.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// findLoss returns the first of the worst losses in a value, or nil.
func findLoss(v reflect.Value, depth int) (worst *loss) {
	if !v.IsValid() {
		return nil
	}
	if writesItself(v) {
		return findHiddenField(v)
	}
	if depth++; depth > depthMax {
		return &loss{kind: tooDeep}
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return newLoss(altered, "the string is not valid UTF-8; use []byte")
		}
	case reflect.Float32, reflect.Float64:
		if f := v.Float(); math.IsNaN(f) || math.IsInf(f, 0) {
			return newLoss(unwritable, "JSON has no number %v", f)
		}
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128:
		return newLoss(unwritable, "JSON cannot carry a %v", v.Type())
	case reflect.Pointer, reflect.Interface:
		return findLoss(v.Elem(), depth)
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8 && !worst.endsSearch(); i++ {
			if found := findLoss(v.Index(i), depth); found.exceeds(worst) {
				worst = found.below("[%d]", i)
			}
		}
	case reflect.Map:
		for entry := v.MapRange(); entry.Next() && !worst.endsSearch(); {
			for _, part := range []reflect.Value{entry.Key(), entry.Value()} {
				if found := findLoss(part, depth); found.exceeds(worst) {
					worst = found.below("[%#v]", entry.Key())
				}
			}
		}
	case reflect.Struct:
		// Beside exported fields, unexported ones usually are caches or locks.
		if worst, hasExported, hasHidden := findLossInFields(v, depth); hasExported || !hasHidden {
			return worst
		}
		if writesItself(reflect.New(v.Type())) {
			return newLoss(gone, "the content of %v would be lost here; use *%[1]v", v.Type())
		}
		return newLoss(gone, "%v has no exported fields, so its content would be lost; export them, or tag the field with `json:\"-\"`", v.Type())
	}
	return worst
}

// findLossInFields counts the fields of an embedded struct as those of v, because JSON writes them into the same object.
func findLossInFields(v reflect.Value, depth int) (worst *loss, hasExported, hasHidden bool) {
	for field, value := range v.Fields() {
		tag, inner := field.Tag.Get("json"), reflect.Indirect(value)
		isEmbedded := field.Anonymous && inner.Kind() == reflect.Struct
		var found *loss
		switch {
		case worst.endsSearch() || tag == "-" || field.Type.PkgPath() == "sync" || value.IsZero() && strings.Contains(tag, ",omitzero"):
		case isEmbedded && (tag == "" || tag[0] == ',') && depth < depthMax && embeddedWriter(v.Type()) != field.Index[0]:
			within, exported, hidden := findLossInFields(inner, depth+1)
			found, hasExported, hasHidden = within, hasExported || exported || !hidden || writesItself(value), hasHidden || hidden
		case field.IsExported() || isEmbedded:
			found, hasExported = findLoss(value, depth), true
		case field.Anonymous:
			hasExported = true
		default:
			hasHidden = hasHidden || !value.IsZero()
		}
		if found.exceeds(worst) {
			worst = found.below(".%s", field.Name)
		}
	}
	return worst, hasExported, hasHidden
}

// unmarshal is json.Unmarshal, but an integer in an interface becomes an int64 or a json.Number if a float64 would round it.
func (r *valueRules) unmarshal(data []byte, target any) error {
	if r.floatNumbers || !hasLongNumber(data) || !json.Valid(data) {
		return withoutContent(json.Unmarshal(data, target))
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	err := decoder.Decode(target)
	convertNumbers(reflect.ValueOf(target))
	return err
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
	if err == nil && (strings.ContainsAny(text, ".eE") || strconv.FormatFloat(f, 'f', 0, 64) == text) {
		return f
	}
	if whole, err := number.Int64(); err == nil {
		return whole
	}
	if strconv.FormatFloat(f, 'f', -1, 64) == text {
		return f
	}
	return number
}
