// The JSON of Jaeger's query API. Times and durations are microseconds.

export interface JaegerList<T> {
  data: T[] | null;
  errors?: { code: number; msg: string }[] | null;
  warnings?: string[];
}

export interface JaegerTrace {
  traceID: string;
  spans: JaegerSpan[];
  processes: Record<string, { serviceName: string; tags: JaegerTag[] | null }>;
  warnings?: string[] | null;
}

export interface JaegerSpan {
  spanID: string;
  operationName: string;
  references: { refType: string; traceID: string; spanID: string }[] | null;
  startTime: number;
  duration: number;
  tags: JaegerTag[] | null;
  logs?: { timestamp: number; fields: JaegerTag[] | null }[] | null;
  processID: string;
  warnings?: string[] | null;
}

export interface JaegerTag {
  key: string;
  type: string;
  value: string | number | boolean;
}
