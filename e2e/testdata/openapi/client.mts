// Calls two servers through the types that openapi-typescript generates.
import createClient from 'openapi-fetch';
import type { paths as Jobs } from './jobs.js';
import type { paths as KV } from './kv.js';

const jobs = createClient<Jobs>({ baseUrl: process.argv[2] });
const kv = createClient<KV>({ baseUrl: process.argv[3] });

const submitted = await jobs.POST('/submit', { body: { name: 'mail', payload: { base64: '/w==' }, retry: { times: 3, pause: '2s' } } });
if (submitted.error) throw new Error(submitted.error.error);
const { number, job } = submitted.data.value;
console.log(`job ${number} ${job.name}, priority ${job.priority}, ${job.retry?.times} times`);

const refused = await jobs.POST('/submit', { body: { name: '', payload: 'text' } });
console.log(`error ${refused.response.status} ${refused.error?.code} ${refused.error?.outcome}`);
console.log(`ping ${(await jobs.POST('/jobs.ping', { body: {} })).response.status}`);

for (let attempt = 0; attempt < 2; attempt++) {
  const { data } = await kv.POST('/inc', { body: { key: 'hits' }, params: { header: { 'Idempotency-Key': 'once' } } });
  console.log(`inc ${data?.value}`);
}
console.log(`get ${(await kv.POST('/get', { body: { key: 'hits' } })).data?.value}`);

// The types must refuse a wrong argument.
export const wrong: Jobs['/submit']['post']['requestBody']['content']['application/json'] = {
  // @ts-expect-error a name is a string
  name: 7,
  payload: '',
};
