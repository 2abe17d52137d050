// Input for a bundler: prints the spans of a few requests. Argument: endpoint.
import { connect } from '@cashe/client';
import { context, ROOT_CONTEXT, SpanKind, trace } from '@opentelemetry/api';
import {
  BasicTracerProvider,
  InMemorySpanExporter,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-base';

async function main(endpoint) {
  const exporter = new InMemorySpanExporter();
  const provider = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
  trace.setGlobalTracerProvider(provider);
  const parent = provider.getTracer('application').startSpan('request');
  // A context manager in which the parent span is always active.
  const active = trace.setSpan(ROOT_CONTEXT, parent);
  context.setGlobalContextManager({ active: () => active, with: (_context, run) => run() });

  const cashe = await connect({
    endpoints: [endpoint],
    timeoutMs: 600_000,
    connectTimeoutMs: 600_000,
  });
  await cashe.set('traced', 'value');
  await cashe.get('traced');
  await cashe.grpc.kv.get({ key: 'traced' });
  await cashe.grpc.hashes.length({ key: 'fields' });
  await cashe.grpc.kv.has({ key: 'traced' }, { metadata: { tenant: 'a' } });
  await cashe.close();
  await provider.forceFlush();
  const spans = exporter.getFinishedSpans().map(({ name, kind, parentSpanContext }) => ({
    name,
    isClient: kind === SpanKind.CLIENT,
    isChild: parentSpanContext?.spanId === parent.spanContext().spanId,
  }));
  process.stdout.write(JSON.stringify(spans));
}

void main(process.argv[2]);
