/** The services of a sample shop. Each service calls only services later in the list. */
export const SHOP_SERVICES = [
  ...["web", "mobile", "partners", "back-office"],
  ...["orders", "cart", "catalog", "search", "accounts", "support", "reports"],
  ...["payments", "shipping", "stock", "prices", "reviews", "images", "suggestions"],
  ...["invoices", "refunds", "fraud", "carriers", "labels", "tracking", "warehouse"],
  ...["suppliers", "discounts", "taxes", "currencies", "ranking", "index", "thumbnails"],
  ...["sessions", "profiles", "addresses", "consents", "tickets", "chat", "statistics"],
  ...["ledger", "banks", "cards", "mail", "sms", "push", "templates"],
  ...["files", "audit", "calendar", "translations", "holidays"],
] as const;

/** The services called by the service at index `place`. The call graph is a tree with some cross edges. */
export function calleesOf(place: number, count: number): readonly string[] {
  const places = [2 * place + 4, 2 * place + 5, ...(place % 3 === 0 ? [2 * place + 8] : [])];
  return places.flatMap((callee) => (callee < count ? (SHOP_SERVICES[callee] ?? []) : []));
}
