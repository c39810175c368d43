package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Caveats say what to know about verdicts that the manager has made from the stored traffic.
type Caveats struct {
	// DataSince is set if the range begins before the first export that is kept, and is the time of that.
	DataSince time.Time `json:"data_since,omitzero"`
	// UTCDays says that only whole UTC days are kept of the start of the range, so its ends have moved to the nearest ones.
	UTCDays bool `json:"utc_days,omitempty"`
	// UnreportedEstimated says that the time without reports follows from the number of exports in an hour or a day.
	UnreportedEstimated bool `json:"unreported_estimated,omitempty"`
	// Backend4xx counts the failed requests for which a backend's 4xx became a 5xx. GET /v1/objectives leaves it out.
	Backend4xx uint64 `json:"backend_4xx,omitempty"`
	// Backend4xxEstimated says that the calls cannot be matched exactly with the requests, as for an endpoint with several backends.
	Backend4xxEstimated bool `json:"backend_4xx_estimated,omitempty"`
	// Untimed counts the requests that are taken for quick, because no stock KrakenD has measured them. There
	// are none from TimedSince on.
	Untimed    uint64    `json:"untimed,omitempty"`
	TimedSince time.Time `json:"timed_since,omitzero"`
	// MaybeSlow counts further requests that can have been slow. KrakenD does not time incomplete responses
	// apart from others, and they are taken to be the slowest.
	MaybeSlow uint64 `json:"maybe_slow,omitempty"`
	// Lacks names the environments of its service that an objective does not cover, if its own gateways have
	// stopped reporting or some have gone there, such as "shop (production)".
	Lacks string `json:"lacks,omitempty"`
	// Planned counts the bad requests that an objective leaves out because they were planned.
	Planned uint64 `json:"planned,omitempty"`
	// ManagerAbsent is the time in which no manager ran, and for which no later export has made up. It is
	// no part of the unreported time.
	ManagerAbsent float64 `json:"manager_absent_seconds,omitempty"`
	// Unstored is the same for the time in which the manager ran with a full disk.
	Unstored float64 `json:"unstored_seconds,omitempty"`
	// Lost is the time whose counts a restore or damage has lost.
	Lost float64 `json:"lost_seconds,omitempty"`
	// Spread is the rest of those times, whose requests are counted but spread evenly. An outage in it can be missing
	// from the time in outage.
	Spread float64 `json:"spread_seconds,omitempty"`
}

// Outage is the time of a service's critical episodes of failed, abandoned, refused or missing requests, and of its
// silent gateways. It leaves out pauses, and has overlaps once. Its ends are those of export intervals, so it is approximate.
type Outage struct {
	Seconds float64 `json:"seconds"`
	// Planned is the part within a silence or window that counts as planned work, and was saved before the harm began.
	Planned float64 `json:"planned_seconds"`
	// Silent is the part in which no gateway reported, and perhaps only the telemetry was out.
	Silent float64 `json:"silent_seconds"`
	// Optional is the part in which only endpoints that were marked optional had harm.
	Optional float64 `json:"optional_seconds,omitempty"`
}

// Unplanned returns the seconds that were not planned.
func (o Outage) Unplanned() float64 { return o.Seconds - o.Planned }

// String returns a text such as "about 12m0s (5m0s planned)".
func (o Outage) String() string {
	text := func(seconds float64) string { return (time.Duration(seconds) * time.Second).String() }
	var parts []string
	for _, part := range []struct {
		seconds float64
		words   string
	}{{o.Planned, "planned"}, {o.Silent, "perhaps only telemetry"}, {o.Optional, "at optional endpoints"}} {
		switch part.seconds {
		case 0:
		case o.Seconds:
			parts = append(parts, part.words)
		default:
			parts = append(parts, text(part.seconds)+" "+part.words)
		}
	}
	all := CertaintyOf(o.Seconds > 0, false).Qualify(text(o.Seconds))
	if parts == nil {
		return all
	}
	return all + " (" + strings.Join(parts, ", ") + ")"
}

// HarmfulIncident is what an incident has done to one service within a range.
type HarmfulIncident struct {
	ID string `json:"id"`
	// Title names each kind of harm that the figures have.
	Title string    `json:"title"`
	Since time.Time `json:"since"`
	// Critical says that it was, with the marks of its time. It is not set if a mark has lowered all of it.
	Critical bool `json:"critical,omitempty"`
	// Outage is zero unless the incident was one.
	Outage Outage `json:"outage"`
	// Failed is its part of the service's failed requests, and PlannedFailed the planned part of that.
	Failed        uint64 `json:"failed"`
	PlannedFailed uint64 `json:"planned_failed"`
	// OptionalFailed is the part of Failed at optional endpoints, and Slow counts the requests that were served late.
	OptionalFailed uint64 `json:"optional_failed,omitempty"`
	Slow           uint64 `json:"slow,omitempty"`
	// Planned says that all its harm was.
	Planned bool `json:"planned,omitempty"`
	// Uncounted counts the requests that it has harmed, and that the share does not take for failed: abandoned,
	// refused and missing ones.
	Uncounted uint64 `json:"uncounted"`
	// Estimated says that the counts are estimates, and AtLeast that they lack the requests of a lost export.
	Estimated bool `json:"estimated,omitempty"`
	AtLeast   bool `json:"at_least,omitempty"`
}

// UsualAbsence is an incident of missing traffic that somebody has declared usual.
type UsualAbsence struct {
	ID    string    `json:"id"`
	Title string    `json:"title"`
	Since time.Time `json:"since"`
	// Seconds is the time that would otherwise be in outage.
	Seconds float64 `json:"seconds"`
	// By is empty if a version up to 0.9 has stored the incident. Its timeline then has the name.
	By string `json:"by,omitempty"`
}

// String returns a sentence for a report.
func (u UsualAbsence) String() string {
	const form = "Incident %s (%s, about %v) is no outage, because %s has declared it usual."

	return fmt.Sprintf(form, u.ID, u.Title, time.Duration(u.Seconds)*time.Second, cmp.Or(u.By, "an operator"))
}

// IsPlanned reports whether all its harm was planned.
func (h HarmfulIncident) IsPlanned() bool {
	hasPlannedHarm := h.Outage.Planned > 0 || h.PlannedFailed > 0
	return h.Planned || (hasPlannedHarm && h.Outage.Unplanned() == 0 && h.PlannedFailed == h.Failed && h.Slow == 0)
}

// AvailabilityDay is one day of a service.
type AvailabilityDay struct {
	// Date is such as 2026-11-30, in the time zone of the query. Since and Until are the ends of its counts.
	Date     string    `json:"date"`
	Since    time.Time `json:"since"`
	Until    time.Time `json:"until"`
	Requests uint64    `json:"requests"`
	Failed   uint64    `json:"failed"`
	Outage   Outage    `json:"outage,omitzero"`
}

// Availability is the share of a service's requests that were good in a range, whatever their latency.
type Availability struct {
	Group binnacle.Group `json:"group"`
	// Service names the services of the group with their environments, such as "shop (production)".
	Service string `json:"service"`
	Period
	// Requests leaves out those that the gateway rejected, and those whose clients gave up.
	Requests uint64 `json:"requests"`
	Failed   uint64 `json:"failed"`
	// Good is the share of Requests that did not fail, from 0 to 1. It is null without requests.
	Good *float64 `json:"good"`
	// Unreported is the time in which no gateway has reported to a manager that stored counts. Requests that reached no gateway are in no count.
	Unreported float64 `json:"unreported_seconds"`
	Caveats    Caveats `json:"caveats"`
	// Incidents lists the five with the most failed requests in the range. Spent is their share of Failed.
	Incidents []BudgetExpense `json:"incidents"`
	// Outage is the time in outage.
	Outage *Outage `json:"outage,omitempty"`
	// Uncounted adds up that of all outages.
	Uncounted uint64 `json:"uncounted"`
	// PlannedFailed is the planned part of Failed. GoodUnplanned is Good without those requests.
	PlannedFailed uint64   `json:"planned_failed"`
	GoodUnplanned *float64 `json:"good_unplanned"`
	// PlannedEstimated says that both are approximate, as when a silence has begun or ended during some harm.
	PlannedEstimated bool `json:"planned_estimated,omitempty"`
	// Worst lists up to 100 outages, critical and planned incidents, and those of Incidents. Unplanned critical ones come
	// first, by their time in outage and then by their requests. MoreIncidents counts those that it lacks.
	Worst         []HarmfulIncident `json:"worst"`
	MoreIncidents int               `json:"more_incidents,omitempty"`
	// DeclaredUsual lists the missing traffic that is no outage, because somebody has declared it usual.
	DeclaredUsual []UsualAbsence `json:"declared_usual,omitempty"`
	// Days is set if the query asks for it. It begins with the service's first export.
	Days []AvailabilityDay `json:"days,omitempty"`
}

// AvailabilityList is the response to GET /v1/availability.
type AvailabilityList struct {
	Items []Availability `json:"items"`
	// Lost has the parts of the range whose counts a restore or damage has lost. A service that reported only then
	// has no item.
	Lost []UsageGap `json:"lost,omitempty"`
	// Notices name the services, environments and groups of the query that are unknown, or that cannot be told from others.
	Notices []QueryNotice `json:"notices,omitempty"`
}

// AvailabilityList calls GET /v1/availability.
func (c *Client) AvailabilityList(ctx context.Context, of ObjectiveScope, since, until time.Time) (AvailabilityList, error) {
	return call[AvailabilityList](ctx, c, http.MethodGet, "/v1/availability?"+rangeQuery(since, until, of.params()), nil)
}

// Availability returns the items of AvailabilityList.
func (c *Client) Availability(ctx context.Context, of ObjectiveScope, since, until time.Time) ([]Availability, error) {
	list, err := c.AvailabilityList(ctx, of, since, until)
	return list.Items, err
}
