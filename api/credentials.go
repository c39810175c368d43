package api

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Each group has one credential list, which holds its revoked tokens and its issued and revoked
// API keys. The list is not part of any revision.

// Kinds of a Credential.
const (
	CredentialToken = "token" // all JWTs with one value of a claim
	CredentialKey   = "key"   // an API key
	CredentialLocal = "local" // revoked at one node's RPC port; it never leaves that node
)

// Credential is an entry of a credential list. Kind, Field and Value identify it.
type Credential struct {
	Kind string `json:"kind"`
	// Field is the name of a token's claim. For a key it says how Value was hashed.
	Field string `json:"field,omitempty"`
	// Value is the value of the claim, or a hash.
	Value string `json:"value"`
	// Revoked is false for a valid key, and for a token whose revocation was lifted.
	Revoked bool `json:"revoked,omitempty"`
	// Changed is in Unix milliseconds. Of two versions of an entry, the later one counts.
	Changed int64 `json:"changed"`
	// Expires is in Unix seconds. 0 means never.
	Expires int64       `json:"expires,omitempty"`
	Key     *KeyDetails `json:"key,omitempty"`
	// Keep is when the versions that this one has replaced expire, if that is after Expires.
	// The entry is kept until then, so that none of them can come back.
	Keep int64 `json:"keep,omitempty"`
	// Proof is the cluster key's signature of a revocation or a lift, in base64. Managers add it
	// when they send the entry, and do not store it.
	Proof string `json:"proof,omitempty"`
}

// KeyDetails describes the API key of a Credential.
type KeyDetails struct {
	Name  string   `json:"name"`
	Roles []string `json:"roles,omitempty"`
	// Signature is the cluster key's, for an issued key. A node that starts from a peer checks it.
	Signature []byte `json:"signature,omitempty"`
}

// CredentialPosition is a point in the history of a credential list.
type CredentialPosition struct {
	// List names cluster, group and epoch. Serials of different lists are unrelated.
	List   string `json:"list"`
	Serial uint64 `json:"serial"`
}

// Covers reports whether a node at p has all changes up to other.
func (p CredentialPosition) Covers(other CredentialPosition) bool {
	return p.List == other.List && p.Serial >= other.Serial
}

// CredentialPage is the response of GET /v1/credentials on the node API.
type CredentialPage struct {
	// Position is where the node is once it has applied Items.
	Position CredentialPosition `json:"position"`
	Items    []Credential       `json:"items"`
	More     bool               `json:"more,omitempty"`
	// Proves is set by managers that add Credential.Proof.
	Proves bool `json:"proves,omitempty"`
}

// ReturnedCredentials is the body of POST /v1/nodes/{id}/credentials on the node API. It has
// revocations and lifts that the node holds and a restored manager lacks.
type ReturnedCredentials struct {
	Items []Credential `json:"items"`
}

// ReturnCredentials gives a manager entries that it has lost, and returns the position of the
// list after that.
func (c *NodeClient) ReturnCredentials(ctx context.Context, id binnacle.NodeID, entries []Credential) (CredentialPosition, error) {
	var at CredentialPosition
	err := c.call(ctx, http.MethodPost, "/v1/nodes/"+url.PathEscape(string(id))+"/credentials", nil, ReturnedCredentials{entries}, &at)
	return at, err
}

// CredentialStatus says how much of its group's credential list a node enforces.
type CredentialStatus struct {
	// Position is in force in all of the node's workers, and on its disk.
	Position CredentialPosition `json:"position"`
	// Unsupported says why the node cannot enforce the list.
	Unsupported string `json:"unsupported,omitempty"`
	// Unsaved says why the node could not save its newest entries, and UnsavedSince since when.
	Unsaved      string    `json:"unsaved,omitempty"`
	UnsavedSince time.Time `json:"unsaved_since,omitzero"`
	// Returns is set by nodes that return what a restored manager has lost.
	Returns bool `json:"returns,omitempty"`
}

// Credentials fetches the changes of the group's credential list after a serial.
func (c *NodeClient) Credentials(ctx context.Context, after uint64) (CredentialPage, error) {
	var page CredentialPage
	req, err := c.request(ctx, http.MethodGet, "/v1/credentials?after="+strconv.FormatUint(after, 10), nil)
	if err != nil {
		return page, err
	}
	resp, err := c.do(req)
	if err != nil {
		return page, err
	}
	defer drainClose(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return page, refusal(resp)
	}
	err = decodeBody(resp, &page)
	return page, err
}

// Coverage says which nodes of a group enforce a change of its credential list.
type Coverage struct {
	// Nodes counts all nodes of the group except those that have left and cannot be serving.
	Nodes     int `json:"nodes"`
	Confirmed int `json:"confirmed"`
	// Missing lists the first 100 of the other nodes, by name.
	Missing []MissingNode `json:"missing"`
}

// String returns a phrase such as "11 of 12 nodes".
func (c Coverage) String() string {
	if c.Nodes == 1 {
		return fmt.Sprintf("%d of 1 node", c.Confirmed)
	}
	return fmt.Sprintf("%d of %d nodes", c.Confirmed, c.Nodes)
}

// MissingNode is a node that has not confirmed a change.
type MissingNode struct {
	ID    binnacle.NodeID `json:"id"`
	Name  string          `json:"name"`
	Cause string          `json:"cause"`
}

// NewRevocations is the body of POST /v1/groups/{group}/revocations. It revokes every JWT
// whose claim has one of the values.
type NewRevocations struct {
	Claim  string   `json:"claim"`
	Values []string `json:"values"`
	// Expires is when the last of these tokens expires. ExpiresIn gives the same in seconds
	// from now. Exactly one of them is required.
	Expires   time.Time `json:"expires,omitzero"`
	ExpiresIn float64   `json:"expires_in,omitempty"`
}

// CredentialChange is the response to a change of a credential list.
type CredentialChange struct {
	// Changed counts the entries that were not already as requested.
	Changed  int      `json:"changed"`
	Coverage Coverage `json:"coverage"`
	Warning  string   `json:"warning,omitempty"`
}

// Revocation is one revoked value of a claim.
type Revocation struct {
	Claim   string    `json:"claim"`
	Value   string    `json:"value"`
	Revoked time.Time `json:"revoked"`
	Expires time.Time `json:"expires"`
	// Confirmed counts the nodes that enforce it.
	Confirmed int `json:"confirmed"`
}

// Revocations is the response of GET /v1/groups/{group}/revocations.
type Revocations struct {
	// Items are the newest revocations that match the query.
	Items []Revocation `json:"items"`
	// Total counts all revocations of the group, and Limit is the most that it can have.
	Total int `json:"total"`
	Limit int `json:"limit"`
	// Coverage is that of the first item.
	Coverage Coverage `json:"coverage"`
}

// UnverifiedRevocation is a revocation that a node has returned after a restore, without a valid
// signature. It is not on the group's list. It has either Claim and Value, or Key.
type UnverifiedRevocation struct {
	Claim string `json:"claim,omitempty"`
	Value string `json:"value,omitempty"`
	// Key is the name of an API key.
	Key     string    `json:"key,omitempty"`
	Revoked time.Time `json:"revoked"`
	Expires time.Time `json:"expires,omitzero"`
}

// RevocationReview is the response of GET /v1/groups/{group}/revocations/review.
type RevocationReview struct {
	// Items are sorted newest first.
	Items []UnverifiedRevocation `json:"items"`
	// OldNodes is always empty.
	OldNodes []string `json:"old_nodes"`
}

// The decisions of a review.
const (
	ReviewAccept  = "accept"
	ReviewDismiss = "dismiss"
)

// ReviewDecision is the body of POST /v1/groups/{group}/revocations/review.
type ReviewDecision struct {
	// Decision is accept, which puts all unverified revocations on the list, or dismiss.
	Decision string `json:"decision"`
}

// APIKeyState says whether nodes accept an API key.
type APIKeyState string

// The states of an API key. A revoked one stays so after its expiry.
const (
	APIKeyValid   APIKeyState = "valid"
	APIKeyRevoked APIKeyState = "revoked"
	APIKeyExpired APIKeyState = "expired"
)

// APIKey describes an API key without its value.
type APIKey struct {
	Name  string   `json:"name"`
	Roles []string `json:"roles"`
	// Issued is false for a key from a configuration file.
	Issued  bool `json:"issued"`
	Revoked bool `json:"revoked"`
	// Changed is when it was issued or revoked.
	Changed time.Time `json:"changed,omitzero"`
	Expires time.Time `json:"expires,omitzero"`
	// State is valid, revoked or expired.
	State APIKeyState `json:"state,omitempty"`
}

// APIKeys is the response of GET /v1/groups/{group}/api-keys.
type APIKeys struct {
	// Items are sorted by name. They include the keys in the group's current revision, and up to 1,000 that have
	// expired within 30 days.
	Items []APIKey `json:"items"`
	// Coverage is that of the latest change of a key.
	Coverage Coverage `json:"coverage"`
}

// NewAPIKey is the body of POST /v1/groups/{group}/api-keys.
type NewAPIKey struct {
	Name  string   `json:"name"`
	Roles []string `json:"roles,omitempty"`
	// ExpiresIn is in seconds. 0 means never.
	ExpiresIn float64 `json:"expires_in,omitempty"`
}

// CreatedAPIKey is the response to NewAPIKey. Secret is shown only here.
type CreatedAPIKey struct {
	APIKey
	Secret   string   `json:"secret"`
	Coverage Coverage `json:"coverage"`
	// ProtectsNothing is set if no endpoint that the group serves asks for a key.
	ProtectsNothing bool `json:"protects_nothing,omitempty"`
}

// APIKeyRevocation is the body of POST /v1/groups/{group}/api-keys/revoke. It identifies a
// key by either its name or its value.
type APIKeyRevocation struct {
	Name   string `json:"name,omitempty"`
	Secret string `json:"secret,omitempty"`
}

// credentialsPath returns the path of a call that waits up to wait for the nodes to confirm.
func credentialsPath(g binnacle.Group, rest string, wait time.Duration) string {
	return "/v1/groups/" + url.PathEscape(string(g)) + rest + "?wait=" + wait.String()
}

// RevokeJWTs calls POST /v1/groups/{group}/revocations. Like the other changes of a credential
// list, it waits up to wait for the nodes to confirm.
func (c *Client) RevokeJWTs(ctx context.Context, g binnacle.Group, r NewRevocations, wait time.Duration) (CredentialChange, error) {
	return call[CredentialChange](ctx, c, http.MethodPost, credentialsPath(g, "/revocations", wait), r)
}

// LiftRevocation calls DELETE /v1/groups/{group}/revocations.
func (c *Client) LiftRevocation(ctx context.Context, g binnacle.Group, claim, value string, wait time.Duration) (CredentialChange, error) {
	q := url.Values{"claim": {claim}, "value": {value}}
	return call[CredentialChange](ctx, c, http.MethodDelete, credentialsPath(g, "/revocations", wait)+"&"+q.Encode(), nil)
}

// Revocations calls GET /v1/groups/{group}/revocations. An empty claim or value matches all.
func (c *Client) Revocations(ctx context.Context, g binnacle.Group, claim, value string, limit int) (Revocations, error) {
	q := url.Values{"claim": {claim}, "value": {value}, "limit": {strconv.Itoa(limit)}}
	return call[Revocations](ctx, c, http.MethodGet, "/v1/groups/"+url.PathEscape(string(g))+"/revocations?"+q.Encode(), nil)
}

// RevocationReview calls GET /v1/groups/{group}/revocations/review.
func (c *Client) RevocationReview(ctx context.Context, g binnacle.Group) (RevocationReview, error) {
	return call[RevocationReview](ctx, c, http.MethodGet, "/v1/groups/"+url.PathEscape(string(g))+"/revocations/review", nil)
}

// DecideRevocationReview calls POST /v1/groups/{group}/revocations/review.
func (c *Client) DecideRevocationReview(ctx context.Context, g binnacle.Group, d ReviewDecision, wait time.Duration) (CredentialChange, error) {
	return call[CredentialChange](ctx, c, http.MethodPost, credentialsPath(g, "/revocations/review", wait), d)
}

// APIKeys calls GET /v1/groups/{group}/api-keys.
func (c *Client) APIKeys(ctx context.Context, g binnacle.Group) (APIKeys, error) {
	return call[APIKeys](ctx, c, http.MethodGet, "/v1/groups/"+url.PathEscape(string(g))+"/api-keys", nil)
}

// CreateAPIKey calls POST /v1/groups/{group}/api-keys.
func (c *Client) CreateAPIKey(ctx context.Context, g binnacle.Group, k NewAPIKey, wait time.Duration) (CreatedAPIKey, error) {
	return call[CreatedAPIKey](ctx, c, http.MethodPost, credentialsPath(g, "/api-keys", wait), k)
}

// RevokeAPIKey calls POST /v1/groups/{group}/api-keys/revoke.
func (c *Client) RevokeAPIKey(ctx context.Context, g binnacle.Group, r APIKeyRevocation, wait time.Duration) (CredentialChange, error) {
	return call[CredentialChange](ctx, c, http.MethodPost, credentialsPath(g, "/api-keys/revoke", wait), r)
}
