package reason

import "net/http"

// ClientError is the result of a request whose client got a backend's 4xx. No reason has it as its Kind.
const ClientError Kind = "client_error"

// Result returns what the client of a request with this reason and status got. It decides the word that people
// are shown. Severities, gates and objectives decide by the Kind of the reason instead.
func (r Reason) Result(status int) Kind {
	isClientStatus := status >= http.StatusBadRequest && status < http.StatusInternalServerError
	// A gateway that reports no reasons has Unknown for a 4xx whose call is not known.
	isPassedOn := r == BackendStatus || r == Unknown
	if isClientStatus && isPassedOn {
		return ClientError
	}
	return r.Describe().Kind
}
