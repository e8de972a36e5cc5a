package protocol

import "testing"

// TestKeyedJobNameIsTheSameInEveryBuild guards the keys that a mesh has stored.
func TestKeyedJobNameIsTheSameInEveryBuild(t *testing.T) {
	const want = "job:2dbcdb596f6d2b383b1d9db248a87f08cf0e2c7aa1124fff890b525761def737"
	if got := KeyedJobName("send", "<caf\xe9\U0001FAE9>").Key; got != want {
		t.Errorf("the key is %s, want %s", got, want)
	}
}
