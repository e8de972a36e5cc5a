package value

import (
	"reflect"
	"sync"
)

// A type that encodes itself may have several forms of one value, as a time has with and without its monotonic clock.
// Its own method then says whether a copy is equal. Other types are not asked, because their method may compare only
// an ID.

// equality is a type's method Equal or Cmp.
type equality struct {
	method       reflect.Value // takes a pointer as its receiver
	takesPointer bool
}

var equalities sync.Map // reflect.Type -> *equality, which may be nil

// askType reports whether two addressable values are the same, if their type decides that.
func askType(a, b reflect.Value) (same, decides bool) {
	if a.Type().PkgPath() == "" { // it has no name, or is predeclared
		return false, false
	}
	known, ok := equalities.Load(a.Type())
	if !ok {
		known, _ = equalities.LoadOrStore(a.Type(), findEquality(a.Type()))
	}
	e := known.(*equality)
	if e == nil {
		return false, false
	}

	if e.takesPointer {
		b = b.Addr()
	}
	answer := e.method.Call([]reflect.Value{a.Addr(), b})[0]
	if answer.Kind() == reflect.Bool {
		return answer.Bool(), true
	}
	return answer.Int() == 0, true
}

func findEquality(t reflect.Type) *equality {
	if !hasOwnEncoding(t) {
		return nil
	}
	// With constant names, the linker can still drop the unused methods of all types.
	pointer := reflect.PointerTo(t)
	if m, ok := pointer.MethodByName("Equal"); ok && compares(m, t, reflect.Bool) {
		return &equality{method: m.Func, takesPointer: m.Type.In(1) == pointer}
	}
	if m, ok := pointer.MethodByName("Cmp"); ok && compares(m, t, reflect.Int) {
		return &equality{method: m.Func, takesPointer: m.Type.In(1) == pointer}
	}
	return nil
}

// compares reports whether a method of *t takes another t or *t, and has one result of the given kind.
func compares(m reflect.Method, t reflect.Type, result reflect.Kind) bool {
	if m.Type.NumIn() != 2 || m.Type.NumOut() != 1 || m.Type.Out(0).Kind() != result {
		return false
	}
	return m.Type.In(1) == t || m.Type.In(1) == reflect.PointerTo(t)
}
