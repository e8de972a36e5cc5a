package task

import "testing"

func TestFailedItemsAreRecognized(t *testing.T) {
	for head, want := range map[string]bool{
		`{"item":0,"error":"no"}`:                  true,
		`{"item":12345,"error":"cut in the mid`:    true,
		`{"item": 7, "error": "with spaces"}`:      true,
		`{"item":0,"value":"error"}`:               false,
		`{"item":0,"value":{"item":1,"error":""}}`: false,
		`{"item":0,"errors":1}`:                    false,
		`{"item":"0","error":"no"}`:                false,
		`{"lost":"item"}`:                          false,
		`["item",0,"error"]`:                       false,
		`{"item":0`:                                false,
		"item 0 error":                             false,
		"":                                         false,
	} {
		if got := isFailedItem([]byte(head)); got != want {
			t.Errorf("%s: got %t, want %t", head, got, want)
		}
	}
}
