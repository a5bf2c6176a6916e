package gearmesh

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"
)

// depthMax ends the search in a value that contains itself.
const depthMax = 1000

// marshal is json.Marshal, but fails with the path of a field whose data that would drop or replace.
func marshal(value any) ([]byte, error) {
	data, err := json.Marshal(value)
	// Each other loss leaves one of these traces, so most values need no search.
	if err == nil && !mayHideFields(reflect.TypeOf(value)) && !bytes.Contains(data, []byte("{}")) && !bytes.Contains(data, []byte(`\ufffd`)) {
		return data, nil
	}
	if _, problem := findLoss(reflect.ValueOf(value), 0); problem == "" {
		return data, err
	}
	// A type such as big.Int writes itself only if it has an address.
	pointer := reflect.New(reflect.TypeOf(value))
	pointer.Elem().Set(reflect.ValueOf(value))
	switch path, problem := findLoss(pointer, 0); {
	case problem == "" || problem == tooDeep:
		return json.Marshal(pointer.Interface())
	case path == "":
		return nil, errors.New(problem)
	default:
		return nil, fmt.Errorf("%s: %s", strings.TrimPrefix(path, "."), problem)
	}
}

const tooDeep = "too deep"

func writesItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() && v.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// findLoss returns the first part of a value that JSON cannot carry. Without one, the problem is empty.
func findLoss(v reflect.Value, depth int) (path, problem string) {
	if !v.IsValid() {
		return "", ""
	}
	if writesItself(v) {
		return findHiddenField(v)
	}
	if depth++; depth > depthMax {
		return "", tooDeep
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return "", "the string is not valid UTF-8; use []byte"
		}
	case reflect.Float32, reflect.Float64:
		if f := v.Float(); math.IsNaN(f) || math.IsInf(f, 0) {
			return "", fmt.Sprintf("JSON has no number %v", f)
		}
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128:
		return "", fmt.Sprintf("JSON cannot carry a %v", v.Type())
	case reflect.Pointer, reflect.Interface:
		return findLoss(v.Elem(), depth)
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			if path, problem = findLoss(v.Index(i), depth); problem != "" {
				return fmt.Sprintf("[%d]%s", i, path), problem
			}
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			for _, part := range []reflect.Value{key, element} {
				if path, problem = findLoss(part, depth); problem != "" {
					return fmt.Sprintf("[%#v]%s", key, path), problem
				}
			}
		}
	case reflect.Struct:
		return findLossInFields(v, depth)
	}
	return "", ""
}

// findLossInFields accepts unexported fields beside exported ones, where they usually are caches or locks.
func findLossInFields(v reflect.Value, depth int) (path, problem string) {
	hasExported, hasHidden := false, false
	for field, value := range v.Fields() {
		switch {
		case field.Tag.Get("json") == "-" || field.Type.PkgPath() == "sync" || value.IsZero() && strings.Contains(field.Tag.Get("json"), ",omitzero"):
		case field.IsExported() || field.Anonymous:
			hasExported = true
			if path, problem = findLoss(value, depth); problem != "" {
				return "." + field.Name + path, problem
			}
		default:
			hasHidden = hasHidden || !value.IsZero()
		}
	}
	if hasHidden && !hasExported {
		if writesItself(reflect.New(v.Type())) {
			return "", fmt.Sprintf("the content of %v would be lost here; use *%[1]v", v.Type())
		}
		return "", fmt.Sprintf("%v has no exported fields, so its content would be lost; export them, or tag the field with `json:\"-\"`", v.Type())
	}
	return "", ""
}

// unmarshal is json.Unmarshal, but an integer in an interface becomes an int64 or a json.Number if a float64 would round it.
func unmarshal(data []byte, target any) error {
	if !hasLongNumber(data) || !json.Valid(data) {
		return json.Unmarshal(data, target)
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	err := decoder.Decode(target)
	convertNumbers(reflect.ValueOf(target))
	return err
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
