package gearmesh

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Protobuf rejects a whole message if one of its strings is not UTF-8, so each text is checked or repaired before it joins a frame.

func checkText(field, text string) error {
	if !utf8.ValidString(text) {
		return fmt.Errorf("%s: expected UTF-8, not %.40q", field, text)
	}
	return nil
}

// fitText returns valid UTF-8 of at most limit bytes. It cuts a longer text in the middle, and marks the cut.
func fitText(text string, limit int) string {
	const mark = " […] "
	text = strings.ToValidUTF8(text, "\uFFFD")
	if len(text) <= limit {
		return text
	}
	half := (limit - len(mark)) / 2
	return strings.ToValidUTF8(text[:half], "") + mark + strings.ToValidUTF8(text[len(text)-half:], "")
}
