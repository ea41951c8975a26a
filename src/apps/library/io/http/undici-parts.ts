/**
 * The parts of undici that the library uses. Import only types from "undici" itself: loading its main module irreversibly
 * installs a global dispatcher, which the application's own `fetch` would then use.
 */

import type * as undici from "undici";
// @ts-expect-error Only the main module has types.
import api from "undici/lib/api/index.js";
// @ts-expect-error Only the main module has types.
import connect from "undici/lib/core/connect.js";
// @ts-expect-error Only the main module has types.
import coreErrors from "undici/lib/core/errors.js";
// @ts-expect-error Only the main module has types.
import agent from "undici/lib/dispatcher/agent.js";
// @ts-expect-error Only the main module has types.
import client from "undici/lib/dispatcher/client.js";
// @ts-expect-error Only the main module has types.
import dispatcher from "undici/lib/dispatcher/dispatcher.js";
// @ts-expect-error Only the main module has types.
import wrapper from "undici/lib/dispatcher/dispatcher1-wrapper.js";
// @ts-expect-error Only the main module has types.
import pool from "undici/lib/dispatcher/pool.js";
// @ts-expect-error Only the main module has types.
import formData from "undici/lib/web/fetch/formdata.js";
// @ts-expect-error Only the main module has types.
import response from "undici/lib/web/fetch/response.js";

export const Agent: typeof undici.Agent = agent;
export const buildConnector: typeof undici.buildConnector = connect;
export const Dispatcher1Wrapper: typeof undici.Dispatcher1Wrapper = wrapper;
export const errors: typeof undici.errors = coreErrors;
export const FormData: typeof undici.FormData = formData.FormData;
export const UndiciClient: typeof undici.Client = client;
export const UndiciPool: typeof undici.Pool = pool;
export const UndiciResponse: typeof undici.Response = response.Response;

const Dispatcher: typeof undici.Dispatcher = dispatcher;

/** Has `request`, `stream` and the other methods that the main module would add to every dispatcher. */
export class DispatcherWithApi extends Dispatcher {}
Object.assign(DispatcherWithApi.prototype, api);
