import { defineMessage, enumeration, string } from "./schema.ts";

/** The status of a service. */
export const ServingStatus = {
  UNKNOWN: 0,
  SERVING: 1,
  NOT_SERVING: 2,
  SERVICE_UNKNOWN: 3,
} as const;

/** Requests the status of a service. */
export const HealthCheckRequest = /* @__PURE__ */ defineMessage(() => ({
  /** Empty means the whole server. */
  service: string(1),
}));

/** The response to {@linkcode HealthCheckRequest}. */
export const HealthCheckResponse = /* @__PURE__ */ defineMessage(() => ({
  /** One of {@linkcode ServingStatus}. */
  status: enumeration(1, ServingStatus),
}));
