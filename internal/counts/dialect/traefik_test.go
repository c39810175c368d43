package dialect

import "testing"

func TestTraefikStatus(t *testing.T) {
	f := func(protocol string, code, status int, errorType string) {
		t.Helper()
		gotStatus, gotType := traefikStatus(protocol, code)
		if gotStatus != status || gotType != errorType {
			t.Errorf("traefikStatus(%s, %d): got %d, %q; want %d, %q", protocol, code, gotStatus, gotType, status, errorType)
		}
	}
	f("http", 502, 502, "")
	f("websocket", 0, 101, "")
	f("websocket", 502, 502, "")
	f("grpc", 0, 200, "")
	f("grpc", 2, 200, "")
	f("grpc", 4, 504, "timeout")
	f("grpc", 5, 404, "")
	f("grpc", 14, 503, "")
	f("grpc", 404, 404, "")
}
