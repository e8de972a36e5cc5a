package route

import "github.com/meshnode/meshnode/api"

// The routes of the key-value store.
var (
	// GetValue returns the value of `{"key"}`.
	GetValue = call[Key, api.Value]("POST /v1/kv/get")
	// PutValue stores `{"key", "value"}`, and returns the value.
	PutValue = call[Key, api.Value]("POST /v1/kv/put")
	// DeleteValue deletes `{"key"}`.
	DeleteValue = action[Key]("POST /v1/kv/delete")
	// SwapValue takes `{"key", "old", "value"}`, and returns `{"value", "swapped"}` with the current value.
	// `"absent": true` expects no old value, and `"delete": true` deletes the key.
	SwapValue = call[Key, SwapReply]("POST /v1/kv/swap")
	// ListValues returns the values of the keys with the prefix `{"key"}`.
	ListValues = call[Key, []api.Value]("POST /v1/kv/list")
	// WatchValues reports the same values, and then each change.
	WatchValues = feed[Key, api.Value, None]("POST /v1/kv/watch", endless)
)

// The routes of registers.
var (
	// CreateRegister returns the `{"id"}` of a new register, whose version and value are empty.
	CreateRegister = call[None, Register]("POST /v1/registers")
	// ReadRegister returns the `{"version", "value"}` of `{"id"}`.
	ReadRegister = call[Register, Register]("POST /v1/registers/read")
	// SwapRegister takes `{"id", "version", "value"}`, and returns the new `{"version"}`. It fails with
	// `changed` if the register has another version.
	SwapRegister = call[Register, Register]("POST /v1/registers/swap")
	// DeleteRegister deletes `{"id"}`. Reads and swaps then fail with `not_found`.
	DeleteRegister = action[Register]("POST /v1/registers/delete")
)

// The routes of the result cache.
var (
	// GetCached returns a result of `?function=NAME`.
	GetCached = raw[CacheKey]("GET /v1/cache/{key}")
	// PutCached stores the body, which needs a `Content-Length`, as a result of `?function=NAME`.
	PutCached = action[CachedResult]("PUT /v1/cache/{key}")
	// ClearCache removes the results of `?function=NAME`, or of all functions, and returns `{"removed"}`.
	ClearCache = call[Function, ClearedReply]("DELETE /v1/cache")
)

// The routes of secrets. None returns a value.
var (
	// Secrets returns the `name` of each [secret](secrets.md), and when it was `updated`.
	Secrets = call[None, []api.SecretInfo]("GET /v1/secrets")
	// SetSecret stores `{"name", "value"}`, with the value in base64.
	SetSecret = action[Secret]("POST /v1/secrets/set")
	// RemoveSecret removes `{"name"}`.
	RemoveSecret = action[Secret]("POST /v1/secrets/remove")
)

type (
	// Key is a request to the key-value store. Each route uses only some of the fields.
	Key struct {
		Key    string `json:"key"` // or a prefix
		Value  []byte `json:"value"`
		Old    []byte `json:"old"` // expected value in a swap; see also Absent and Delete
		Absent bool   `json:"absent,omitempty"`
		Delete bool   `json:"delete,omitempty"`
	}
	// SwapReply holds the current value after a swap, whether or not it succeeded.
	SwapReply struct {
		Value   api.Value `json:"value"`
		Swapped bool      `json:"swapped"`
	}
	// Register is a request or an answer about a register. Each route uses only some of the fields.
	Register struct {
		ID      string `json:"id,omitempty"`
		Version string `json:"version"`
		Value   []byte `json:"value,omitempty"`
	}
	// Function names a cached function.
	Function struct {
		Name string `url:"function"`
	}
	// CacheKey names a cached result.
	CacheKey struct {
		Function string `url:"function"`
		Key      string `url:"key"`
	}
	// CachedResult is a result to cache.
	CachedResult struct {
		Upload
		Function string `url:"function"`
		Key      string `url:"key"`
	}
	// ClearedReply counts removed results.
	ClearedReply struct {
		Removed int `json:"removed"`
	}
	// Secret names a secret, and its new value if any.
	Secret struct {
		Name  string `json:"name"`
		Value []byte `json:"value,omitempty"` // not a string, because JSON would silently repair invalid UTF-8
	}
)

func (q *Key) check() error { return checkText("key", q.Key) }
