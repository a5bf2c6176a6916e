package gearmesh

import (
	"encoding"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
)

// loss is a part of a value that JSON cannot carry. Nil stands for none.
type loss struct{ path, problem string }

// depthMax ends the search in a value that contains itself.
const depthMax = 20_000

var tooDeep = newLoss("it contains itself, or has too many levels")

func newLoss(format string, values ...any) *loss {
	return &loss{problem: fmt.Sprintf(format, values...)}
}

func (l *loss) Error() string {
	if l.path == "" {
		return l.problem
	}
	return strings.TrimPrefix(l.path, ".") + ": " + l.problem
}

// below puts a field, an index or a key before the path.
func (l *loss) below(format string, parent any) *loss {
	if l != tooDeep {
		l.path = fmt.Sprintf(format, parent) + l.path
	}
	return l
}

// audience is the reader of a value.
type audience bool

const (
	// anyLanguage reads inputs, results and signals.
	anyLanguage audience = false
	// sameHandler reads steps and checkpoints, so it knows the unit of a time.Duration.
	sameHandler audience = true
)

var durationType = reflect.TypeFor[time.Duration]()

func writesItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() && v.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

func readsItself(t reflect.Type) bool {
	t = reflect.PointerTo(t)
	return t.Implements(reflect.TypeFor[json.Unmarshaler]()) || t.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// findLoss returns the first loss in a value, or nil.
func (a audience) findLoss(v reflect.Value, depth int) *loss {
	if !v.IsValid() {
		return nil
	}
	if writesItself(v) {
		return findHiddenField(v)
	}
	if depth++; depth > depthMax {
		return tooDeep
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return newLoss("the string is not valid UTF-8; use []byte")
		}
	case reflect.Int64:
		if v.Type() == durationType && a == anyLanguage {
			return newLoss("other languages misread the nanoseconds of a time.Duration; use an int64 of milliseconds")
		}
	case reflect.Float32, reflect.Float64:
		if f := v.Float(); math.IsNaN(f) || math.IsInf(f, 0) {
			return newLoss("JSON has no number %v", f)
		}
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128:
		return newLoss("JSON cannot carry a %v", v.Type())
	case reflect.Pointer, reflect.Interface:
		return a.findLoss(v.Elem(), depth)
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			if found := a.findLoss(v.Index(i), depth); found != nil {
				return found.below("[%d]", i)
			}
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			for _, part := range []reflect.Value{key, element} {
				if found := a.findLoss(part, depth); found != nil {
					return found.below("[%#v]", key)
				}
			}
		}
	case reflect.Struct:
		return a.findLossInFields(v, depth)
	}
	return nil
}

func (a audience) findLossInFields(v reflect.Value, depth int) (found *loss) {
	for field, value := range v.Fields() {
		tag, inner := field.Tag.Get("json"), reflect.Indirect(value)
		isEmbedded := field.Anonymous && inner.Kind() == reflect.Struct
		switch {
		case holdsNoContent(v.Type(), field) || strings.Contains(tag, ",omitzero") && value.IsZero():
		case isEmbedded && (tag == "" || tag[0] == ',') && depth < depthMax && embeddedWriter(v.Type()) != field.Index[0]:
			// JSON writes these fields into the same object, even if their struct has a method that writes it.
			found = a.findLossInFields(inner, depth+1)
		case field.IsExported() || isEmbedded:
			found = a.findLoss(value, depth)
		case value.IsZero():
		case writesItself(reflect.New(v.Type())):
			return newLoss("the content of %v would be lost here; use a named field of the type *%[1]v", v.Type())
		default:
			found = newLoss("this field of %v is not exported, so it would be lost; export it, or tag it with `json:\"-\"`", v.Type())
		}
		if found != nil {
			return found.below(".%s", field.Name)
		}
	}
	return nil
}

// holdsNoContent is true for a field that is excluded by its tag, for a lock, and for the caches of a message of protobuf.
func holdsNoContent(owner reflect.Type, field reflect.StructField) bool {
	if field.Name == "state" || field.Name == "sizeCache" {
		if reflect.PointerTo(owner).Implements(reflect.TypeFor[proto.Message]()) {
			return true
		}
	}
	return field.Tag.Get("json") == "-" || pointee(field.Type).PkgPath() == "sync" && pointee(field.Type).Name() != "Map"
}

func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// traits show which searches the values of a type need.
type traits struct {
	// mayLose: writing can lose data without a trace in the text. mayDrop: reading can do so.
	mayLose, mayDrop bool
}

var knownTraits sync.Map

func traitsOf(t reflect.Type) traits {
	known, ok := knownTraits.Load(t)
	if !ok {
		var found traits
		found.add(t, map[reflect.Type]bool{nil: true})
		known, _ = knownTraits.LoadOrStore(t, found)
	}
	return known.(traits)
}

func (r *traits) add(t reflect.Type, seen map[reflect.Type]bool) {
	if seen[t] || writesItself(reflect.Zero(t)) && readsItself(t) && embeddedWriter(t) < 0 {
		return
	}
	seen[t] = true
	r.mayLose = r.mayLose || t.Kind() == reflect.Interface || t == durationType || embeddedWriter(t) >= 0
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		r.mayDrop = r.mayDrop || t.Kind() == reflect.Array
		r.add(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			if !field.IsExported() && !holdsNoContent(t, field) {
				*r = traits{true, true}
			}
			r.add(field.Type, seen)
		}
	}
}

// findDropped returns the first part of decoded JSON that a value of the type would drop although it has a place for it.
func findDropped(t reflect.Type, content any) *loss {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if readsItself(t) {
		return nil
	}
	list, _ := content.([]any)
	if t.Kind() == reflect.Array && list != nil && len(list) != t.Len() {
		return newLoss("expected %d elements, not %d", t.Len(), len(list))
	}
	for i := 0; i < len(list) && (t.Kind() == reflect.Slice || t.Kind() == reflect.Array); i++ {
		if found := findDropped(t.Elem(), list[i]); found != nil {
			return found.below("[%d]", i)
		}
	}
	object, _ := content.(map[string]any)
	for name, part := range object {
		var found *loss
		if t.Kind() == reflect.Map {
			found = findDropped(t.Elem(), part)
		} else if field := fieldFor(t, name); field != nil && field.IsExported() {
			found = findDropped(field.Type, part)
		} else if field != nil {
			found = newLoss("this field of %v is not exported, so it cannot be set; export it, or tag it with `json:\"-\"`", t)
		}
		if found != nil {
			return found.below(".%s", name)
		}
	}
	return nil
}

// fieldFor returns the field of a struct for a name in JSON, or nil. It prefers an exported one. If the struct has no
// exported field, any name may be meant for another one.
func fieldFor(t reflect.Type, name string) (found *reflect.StructField) {
	if t.Kind() != reflect.Struct {
		return nil
	}
	fields := reflect.VisibleFields(t)
	isOpaque := !slices.ContainsFunc(fields, reflect.StructField.IsExported)
	for _, field := range fields {
		own, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if own == "" && !field.Anonymous {
			own = field.Name
		}
		if (isOpaque || strings.EqualFold(own, name)) && !holdsNoContent(t, field) && (field.IsExported() || found == nil && !field.Anonymous) {
			found = &field
		}
	}
	return found
}
