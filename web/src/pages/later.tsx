// Some views are loaded when they are opened, so that other views do not wait for them.

import type { ComponentType } from "preact";
import { Later } from "../components/later";
import type { Store } from "../store";

type View = ComponentType<{ store: Store; id: string }>;

export const LOADERS = {
  AuditPage: async (): Promise<View> => (await import("./audit")).AuditPage,
  ClientsPage: async (): Promise<View> => (await import("./clients")).ClientsPage,
  ManagersPage: async (): Promise<View> => (await import("./managers")).ManagersPage,
  GroupEndpointsPage: async (): Promise<View> => (await import("./groupendpoints")).GroupEndpointsPage,
  NodePage: async (): Promise<View> => (await import("./node")).NodePage,
  TracePage: async (): Promise<View> => (await import("./trace")).TracePage,
  DeployPage: async (): Promise<View> => (await import("./deploy")).DeployPage,
  Drafts: async (): Promise<View> => (await import("./drafts")).Drafts,
  CredentialsPage: async (): Promise<View> => (await import("./credentials")).CredentialsPage,
  LicensePage: async (): Promise<View> => (await import("./license")).LicensePage,
  TokensPage: async (): Promise<View> => (await import("./tokens")).TokensPage,
  ObjectivesPage: async (): Promise<View> => (await import("./objectives")).ObjectivesPage,
  ObjectivePage: async (): Promise<View> => (await import("./objectives")).ObjectivePage,
  MarksPage: async (): Promise<View> => (await import("./endpointmarks")).MarksPage,
  ThresholdsPage: async (): Promise<View> => (await import("./thresholds")).ThresholdsPage,
  ReceiversPage: async (): Promise<View> => (await import("./receivers")).ReceiversPage,
  Programs: async (): Promise<View> => (await import("./programs")).Programs,
  UploadPage: async (): Promise<View> => (await import("./upload")).UploadPage,
};

/** Give each view a key of its own. */
export function LaterPage({ store, view, id = "" }: { store: Store; view: keyof typeof LOADERS; id?: string }) {
  return <Later what="view" load={LOADERS[view]} props={{ store, id }} />;
}
