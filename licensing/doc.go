// Package licensing holds the subscription of the cluster and the rights that
// follow from it: licenses, which an issuer signs and the manager verifies and
// keeps, and leases, which the manager signs and each node verifies and keeps.
// Both are JWTs under EdDSA and nothing else, of at most 8 KiB.
//
// Pure functions decide the state of a license or lease at a given time; the Keeper
// only loads, watches and stores. An invalid license has no immediate effect: the last
// valid one stays in force, and Problem gives the reason.
//
// Package membership counts seats, manager and gateway carry the tokens, and gateway
// acts when a lease ends. manager, gateway and the command line import this package.
package licensing
