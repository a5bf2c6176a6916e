package gearmesh

import (
	"errors"
	"reflect"
	"strings"
)

// Payload is content with its media type. As the input or result type of a function, it passes through unchanged.
type Payload struct {
	Data        []byte
	ContentType string
}

// validator is implemented by inputs and results that check themselves.
type validator interface{ Validate() error }

func encode(value any) (Payload, *loss, error) {
	switch value := value.(type) {
	case struct{}:
		return Payload{}, nil, nil
	case Payload:
		return value, nil, checkText("ContentType", value.ContentType)
	case []byte:
		if len(value) == 0 {
			return Payload{}, nil, nil
		}
		return Payload{value, "application/octet-stream"}, nil, nil
	}
	data, lost, err := marshal(value)
	return Payload{data, "application/json"}, lost, err
}

// encodeValid encodes a value if its Validate method, with a value or pointer receiver, accepts it.
func encodeValid[T any](value T) (Payload, *loss, error) {
	if err := validate(&value); err != nil {
		return Payload{}, nil, err
	}
	return encode(value)
}

// decode stores content in the value to which target points. Except for a string, it ignores the content type, because curl and
// Gearman clients rarely set it.
func (r *valueRules) decode(content Payload, target any) error {
	switch target := target.(type) {
	case *struct{}:
		return nil
	case *Payload:
		*target = content
		return nil
	case *[]byte:
		*target = content.Data
		return nil
	case *string:
		if !strings.Contains(content.ContentType, "json") {
			*target = string(content.Data)
			return nil
		}
	}
	if len(content.Data) > 0 {
		return r.unmarshal(content.Data, target)
	}
	if pointer := reflect.ValueOf(target); pointer.Kind() == reflect.Pointer {
		switch pointer.Elem().Kind() {
		case reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice:
			return nil
		}
	}
	return errors.New("expected JSON, but it is empty")
}

func decodeValid[T any](rules *valueRules, content Payload, target *T) error {
	if err := rules.decode(content, target); err != nil {
		return err
	}
	return validate(target)
}

func validate[T any](value *T) error {
	checked, ok := any(value).(validator)
	if !ok {
		if checked, ok = any(*value).(validator); !ok {
			return nil
		}
		if pointer := reflect.ValueOf(checked); pointer.Kind() == reflect.Pointer && pointer.IsNil() {
			return errors.New("it is nil")
		}
	}
	return checked.Validate()
}
