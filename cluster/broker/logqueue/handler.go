package logqueue

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"unsafe"
)

type contextKey struct{}

// NewContext returns a context which says to [Protect] that its logger writes to q already.
func NewContext(parent context.Context, q *Queue) context.Context {
	return context.WithValue(parent, contextKey{}, q)
}

// Protect returns a logger that passes its records to log and never waits, and the queue between the
// two. The caller calls end after its last line. That closes the queue, unless it is that of ctx.
func Protect(ctx context.Context, log *slog.Logger) (_ *slog.Logger, _ *Queue, end func()) {
	if q, ok := ctx.Value(contextKey{}).(*Queue); ok {
		return log, q, func() {}
	}
	q := &Queue{reporter: log.Handler()}
	return slog.New(handler{log.Handler(), q}), q, q.Close
}

// handler calls another handler from the goroutine of a queue.
type handler struct {
	slog.Handler
	queue *Queue
}

// Handle implements [slog.Handler].
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	kept := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	size := int(unsafe.Sizeof(r)) + len(r.Message)
	for a := range r.Attrs {
		a.Value = snapshot(a.Value)
		kept.AddAttrs(a)
		size += len(a.Key) + len(a.Value.String())
	}
	h.queue.add(size, func() error { return h.Handler.Handle(context.WithoutCancel(ctx), kept) })
	return nil
}

// WithAttrs implements [slog.Handler].
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.queue}
}

// WithGroup implements [slog.Handler].
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.queue}
}

// snapshot returns a value that stays as it is when the caller of the logger changes its variables.
// Errors, plain values and lists of these keep their types. Anything else becomes text.
func snapshot(v slog.Value) slog.Value {
	v = v.Resolve()
	if v.Kind() == slog.KindGroup {
		var attrs []slog.Attr
		for _, a := range v.Group() {
			attrs = append(attrs, slog.Attr{Key: a.Key, Value: snapshot(a.Value)})
		}
		return slog.GroupValue(attrs...)
	}
	if v.Kind() != slog.KindAny || v.Any() == nil {
		return v
	}
	_, isError := v.Any().(error)
	value := reflect.ValueOf(v.Any())
	switch {
	case isError || isPlain(value.Type()):
		return v
	case value.Kind() == reflect.Slice && isPlain(value.Type().Elem()):
		return slog.AnyValue(reflect.AppendSlice(value.Slice3(0, 0, 0), value).Interface())
	}
	return slog.StringValue(fmt.Sprintf("%+v", v.Any()))
}

// isPlain reports whether values of a type refer to no memory that can change.
func isPlain(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
		return false
	case reflect.Array:
		return isPlain(t.Elem())
	case reflect.Struct:
		for field := range t.Fields() {
			if !isPlain(field.Type) {
				return false
			}
		}
	}
	return true
}
