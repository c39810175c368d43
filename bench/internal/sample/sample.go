// Package sample makes the JSON documents of the gateway's benchmarks. They are
// shaped like the answers of a shop's API: keys in no order, nested objects, and
// some strings with escapes and letters beyond ASCII.
package sample

import (
	"fmt"
	"strings"
)

// Allow is an allow list for Page. It keeps the items, which are nearly all of a
// page: dropping them would be much cheaper for the fast path.
var Allow = []string{"total", "items", "owner.name", "owner.address.city"}

// Record returns an object of about 400 bytes.
func Record(id int) string {
	return fmt.Sprintf(`{"id":%d,"name":"Customer %[1]d","email":"customer%[1]d@example.com","active":true,"balance":%d.25,`+
		`"created_at":"2024-03-01T12:30:45Z","tags":["retail","newsletter","europe"],"manager":null,`+
		`"address":{"street":"%[1]d Harbour Road","city":"Malmö","zip":"211 20","country":"SE"},`+
		`"note":"Prefers delivery before noon.\nRing twice, and leave parcels at the \"blue door\" if nobody answers."}`, id, id*37)
}

// Page returns an object with a list of records, of at least size bytes.
func Page(size int) string {
	var items []string
	for n := len(Record(0)); n < size; n += len(items[len(items)-1]) {
		items = append(items, Record(len(items)+1))
	}
	return fmt.Sprintf(`{"total":%d,"owner":%s,"items":[%s],"cursor":"c2Vjb25k"}`, len(items), Record(0), strings.Join(items, ","))
}
