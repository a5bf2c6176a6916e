package gearmesh

import (
	"log/slog"
	"reflect"
	"sync"
	"time"
)

// checkedTypes has the types that warnOfDuration has examined.
var checkedTypes sync.Map

// warnOfDuration logs once if a type contains a time.Duration. No other language reads its number as nanoseconds.
func warnOfDuration[T any](log *slog.Logger, function string) {
	t := reflect.TypeFor[T]()
	if _, known := checkedTypes.Load(t); known {
		return
	}
	if _, known := checkedTypes.LoadOrStore(t, true); known {
		return
	}
	if path, found := findDuration(t, map[reflect.Type]bool{}); found {
		log.Warn("gearmesh: a time.Duration travels as nanoseconds, which other languages misread; use an int64 of milliseconds",
			"function", function, "field", t.String()+path)
	}
}

// findDuration returns the path of the first time.Duration that JSON writes as a number.
func findDuration(t reflect.Type, seen map[reflect.Type]bool) (path string, found bool) {
	if t == reflect.TypeFor[time.Duration]() {
		return "", true
	}
	if seen[t] || writesItself(reflect.New(t)) {
		return "", false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return findDuration(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			if !field.IsExported() && !field.Anonymous || field.Tag.Get("json") == "-" {
				continue
			}
			if path, found := findDuration(field.Type, seen); found {
				return "." + field.Name + path, true
			}
		}
	}
	return "", false
}
