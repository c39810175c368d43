package otlp

import "google.golang.org/protobuf/encoding/protowire"

// This file describes OTLP's messages as a table, which trim walks. Ordinary
// requests never come here: package wire reads them in place.

// limits bounds one request. All are inclusive.
type limits struct {
	elements   int   // resources, scopes, metrics, points, spans, events, links, exemplars …
	attributes int   // of one parent
	events     int   // events and links of one span
	depth      int   // of nested values
	cost       int64 // bytes of memory, estimated
}

// kind is one message type of the OTLP schema.
type kind uint8

const (
	none kind = iota
	metricsRequest
	tracesRequest
	resourceMetrics
	resourceSpans
	resource
	entityRef
	scopeMetrics
	scopeSpans
	scope
	metric
	gauge
	sum
	histogram
	expHistogram
	summary
	numberPoint
	histogramPoint
	expHistogramPoint
	expBuckets
	summaryPoint
	quantile
	exemplar
	span
	event
	link
	status
	keyValue
	anyValue
	arrayValue
	kvList
	numKinds
)

// schema gives each kind's decoded size, and the fields that hold messages or grow
// when decoded. A cost is the size of pdata's struct plus a pointer. Structs stored
// by value in slices count twice, because a growing slice is copied.
//
// Source: opentelemetry-proto v1, and the structs of collector/pdata v1.68.
var schema = [numKinds]struct {
	name    string
	cost    int64
	element bool // counts towards limits.elements
	item    bool // is a data point or a span
	// perField is the cost of each field of the message, for oneofs that
	// allocate for every occurrence.
	perField int64
	// numbers is the field, if any, whose bytes may each become an 8-byte
	// number.
	numbers protowire.Number
	// strings are the fields of repeated strings, 16 bytes each and more.
	strings [2]protowire.Number
	child   map[protowire.Number]kind
}{
	metricsRequest:  {name: "request", child: fields{1: resourceMetrics}},
	tracesRequest:   {name: "request", child: fields{1: resourceSpans}},
	resourceMetrics: {name: "resource", cost: 160, element: true, child: fields{1: resource, 2: scopeMetrics, 1000: scopeMetrics}},
	resourceSpans:   {name: "resource", cost: 160, element: true, child: fields{1: resource, 2: scopeSpans, 1000: scopeSpans}},
	resource:        {name: "resource", child: fields{1: keyValue, 3: entityRef}},
	entityRef:       {name: "entity reference", cost: 104, element: true, strings: [2]protowire.Number{3, 4}},
	scopeMetrics:    {name: "scope", cost: 152, element: true, child: fields{1: scope, 2: metric}},
	scopeSpans:      {name: "scope", cost: 152, element: true, child: fields{1: scope, 2: span}},
	scope:           {name: "scope", child: fields{3: keyValue}},
	metric:          {name: "metric", cost: 112, element: true, child: fields{5: gauge, 7: sum, 9: histogram, 10: expHistogram, 11: summary, 12: keyValue}},
	gauge:           {name: "gauge", cost: 40, element: true, child: fields{1: numberPoint}},
	sum:             {name: "sum", cost: 48, element: true, child: fields{1: numberPoint}},
	histogram:       {name: "histogram", cost: 48, element: true, child: fields{1: histogramPoint}},
	expHistogram:    {name: "exponential histogram", cost: 48, element: true, child: fields{1: expHistogramPoint}},
	summary:         {name: "summary", cost: 40, element: true, child: fields{1: summaryPoint}},
	numberPoint:     {name: "data point", cost: 128, element: true, item: true, perField: 8, child: fields{7: keyValue, 5: exemplar}},
	histogramPoint:  {name: "data point", cost: 192, element: true, item: true, child: fields{9: keyValue, 8: exemplar}},
	// The cost includes its buckets, fields 8 and 9, which are embedded by value.
	expHistogramPoint: {name: "data point", cost: 256, element: true, item: true, child: fields{1: keyValue, 8: expBuckets, 9: expBuckets, 11: exemplar}},
	expBuckets:        {name: "buckets", numbers: 2},
	summaryPoint:      {name: "data point", cost: 120, element: true, item: true, child: fields{7: keyValue, 6: quantile}},
	quantile:          {name: "quantile", cost: 32, element: true},
	exemplar:          {name: "exemplar", cost: 192, element: true, perField: 8, child: fields{7: keyValue}},
	span:              {name: "span", cost: 240, element: true, item: true, child: fields{9: keyValue, 11: event, 13: link, 15: status}},
	event:             {name: "event", cost: 80, element: true, child: fields{3: keyValue}},
	link:              {name: "link", cost: 96, element: true, child: fields{4: keyValue}},
	status:            {name: "status"},
	keyValue:          {name: "attribute", cost: 96, child: fields{2: anyValue}},
	anyValue:          {name: "value", perField: 32, child: fields{5: arrayValue, 6: kvList}},
	arrayValue:        {name: "array", cost: 24, child: fields{1: anyValue}},
	kvList:            {name: "map", cost: 24, child: fields{1: keyValue}},
}

type fields = map[protowire.Number]kind

// arrayElementCost is the extra cost of each value in an array.
const arrayElementCost = 40
