import { formatMetrics, METRICS_CONTENT_TYPE, type MetricFamily } from "../core/metrics-text.ts";
import { type HttpAnswer, StreamedText } from "./http-answer.ts";

export function metricsPage(families: readonly MetricFamily[]): HttpAnswer<StreamedText> {
  const body = new StreamedText(formatMetrics(families));
  return { status: 200, contentType: METRICS_CONTENT_TYPE, body };
}
