package main

import (
	"strings"
	"testing"
)

func TestConvert(t *testing.T) {
	const events = `
{"Action":"build-output","Output":"a.go:1: undefined: x\n"}
{"Action":"output","Package":"p","Test":"TestGood","Output":"=== RUN   TestGood\n"}
{"Action":"output","Package":"p","Test":"TestBad","Output":"    wrong\n"}
{"Action":"output","Package":"p","Test":"TestHung","Output":"panic: test timed out\n"}
{"Action":"output","Package":"p","Test":"TestGood","Output":"    a log\n"}
{"Action":"output","Package":"q","Output":"PASS\n"}
{"Action":"pass","Package":"p","Test":"TestGood","Elapsed":11.6}
{"Action":"output","Package":"p","Test":"TestBad","Output":"--- FAIL: TestBad (2.00s)\n"}
{"Action":"fail","Package":"p","Test":"TestBad","Elapsed":2}
{"Action":"output","Package":"q","Output":"ok  \tq\t1s\n"}
{"Action":"pass","Package":"q"}
{"Action":"output","Package":"p","Output":"FAIL\tp\t14s\n"}
{"Action":"fail","Package":"p"}
`
	var out, times strings.Builder
	if err := convert(strings.NewReader(events), &out, &times); err != nil {
		t.Fatal(err)
	}
	const want = "a.go:1: undefined: x\nok  \tq\t1s\n    wrong\n--- FAIL: TestBad (2.00s)\npanic: test timed out\nFAIL\tp\t14s\n"
	if out.String() != want {
		t.Errorf("printed %q, want %q", &out, want)
	}
	if want := "12 p TestGood\n2 p TestBad\n"; times.String() != want {
		t.Errorf("the times are %q, want %q", &times, want)
	}

	if err := convert(strings.NewReader("no JSON"), &out, &times); err == nil {
		t.Error("accepted input that is not JSON")
	}
}
