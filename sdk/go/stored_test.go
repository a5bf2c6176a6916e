package gearmesh

import (
	"encoding/json"
	"math/big"
	"reflect"
	"testing"
	"time"
)

type storedOrder struct {
	Cents   int64 `json:"cents"`
	Timeout time.Duration
	Tags    []string
	Sum     big.Int
	At      time.Time
	File    []byte
	Text    string
	Loose   any
	cache   int
}

// The texts are what release 0.8.0 has stored for the values in the first column.
func TestStoredValuesStayReadable(t *testing.T) {
	order := storedOrder{Cents: 500, Timeout: 5 * time.Second, Sum: *big.NewInt(7), At: time.Unix(1, 5).UTC(), File: []byte{255}, Text: "<ä>"}
	cached := order
	cached.cache = 1
	const orderText = `{"cents":500,"Timeout":5000000000,"Tags":null,"Sum":7,"At":"1970-01-01T00:00:01.000000005Z","File":"/w==","Text":"\u003cä\u003e","Loose":null}`
	for _, c := range []struct {
		written any
		text    string
		read    any
	}{
		{cached, orderText, order},
		{5 * time.Second, `5000000000`, 5 * time.Second},
		{"a\xff", `"a\ufffd"`, "a\uFFFD"},
		{struct{ cents int }{500}, `{}`, struct{ cents int }{}},
		{[]int(nil), `null`, []int(nil)},
		{[]any{3, 1e18, int64(1<<60 + 1), uint64(1<<64 - 1)}, `[3,1000000000000000000,1152921504606846977,18446744073709551615]`,
			[]any{3.0, 1e18, int64(1<<60 + 1), json.Number("18446744073709551615")}},
	} {
		if content, _ := encode(c.written, sameHandler); string(content.Data) != c.text {
			t.Errorf("%s, not %s", content.Data, c.text)
		}
		target := reflect.New(reflect.TypeOf(c.read))
		if err := decode(Payload{[]byte(c.text), "application/json"}, target.Interface()); err != nil || !reflect.DeepEqual(target.Elem().Interface(), c.read) {
			t.Errorf("%s: %#v, %v", c.text, target.Elem(), err)
		}
	}
}
