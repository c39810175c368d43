// Package preview compares two configurations on copies of live requests.
//
// In the worker, a Sampler copies some requests and records their backend calls. It sends each
// Sample to another process, where a Comparer replays it:
//
//  1. The running configuration gets it as a control. If that does not repeat what the client
//     got, state such as a limit or a revocation decided the request, and it is no evidence.
//     Whatever differs in the control's calls is noise, such as a generated request id.
//  2. The candidate gets it. An equal call gets the recorded response, after the recorded time.
//  3. If the two differ, the control gets it again. Whatever differs between its two responses is
//     noise as well, such as the time of day.
//  4. Other values, and all differences after a call that was sent, can still be chance. Both
//     configurations get the request in further rounds, until that is decided; see variation.go.
//
// Package engine builds the two isolated configurations. Package findings judges the result.
package preview
