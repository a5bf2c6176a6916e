package gearmesh

import (
	"errors"
	"fmt"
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

func encode(value any, reader audience) (Payload, error) {
	switch value := value.(type) {
	case struct{}:
		return Payload{}, nil
	case Payload:
		return value, checkText("ContentType", value.ContentType)
	case []byte:
		if len(value) == 0 {
			return Payload{}, nil
		}
		return Payload{value, "application/octet-stream"}, nil
	}
	data, err := marshal(value, reader)
	return Payload{data, "application/json"}, err
}

// encodeValid encodes a value if its Validate method, with a value or pointer receiver, accepts it.
func encodeValid[T any](value T) (Payload, error) {
	if err := validate(&value); err != nil {
		return Payload{}, err
	}
	return encode(value, anyLanguage)
}

// invalidResultType marks a result that could not travel. Its bytes are the cause, as text.
const invalidResultType = "application/vnd.gearmesh.invalid-result"

func invalidResult(cause string) Payload {
	return Payload{[]byte(fitText("result: "+cause, 4<<10)), invalidResultType}
}

// encodeResult never fails, because the work of the handler must not be repeated.
func encodeResult[T any](value T) (content Payload) {
	defer func() {
		if cause := recover(); cause != nil {
			content = invalidResult(fmt.Sprint("one of its methods has panicked: ", cause))
		}
	}()
	content, err := encodeValid(value)
	if err != nil {
		return invalidResult(err.Error())
	}
	return content
}

// missingResult returns ErrInvalidResult if the result of a job could not travel, unless the target takes no value.
func missingResult(jobID string, content Payload, target any) error {
	if _, isVoid := target.(*struct{}); isVoid || content.ContentType != invalidResultType {
		return nil
	}
	return resultError(jobID, "its worker could not send the result: %s", content.Data)
}

func resultError(jobID, format string, cause ...any) error {
	err := newError(ErrInvalidResult, "job %s has succeeded, but "+format, append([]any{jobID}, cause...)...)
	err.JobID = jobID
	return err
}

// decode stores content in the value to which target points. Except for a string, it ignores the content type, because curl and
// Gearman clients rarely set it.
func decode(content Payload, target any) error {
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
		return unmarshal(content.Data, target)
	}
	if pointer := reflect.ValueOf(target); pointer.Kind() == reflect.Pointer {
		switch pointer.Elem().Kind() {
		case reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice:
			return nil
		}
	}
	return errors.New("expected JSON, but it is empty")
}

func decodeValid[T any](content Payload, target *T) error {
	if err := decode(content, target); err != nil {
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
