// An Apollo Server site with its response cache, over Keyv and node-redis. Its adapter reads with MGET.

import { ApolloServer } from '@apollo/server';
import responseCachePlugin from '@apollo/server-plugin-response-cache';
import { KeyvAdapter } from '@apollo/utils.keyvadapter';
import KeyvRedis from '@keyv/redis';
import Keyv from 'keyv';
import { edit, render, serve } from './articles.mjs';

const cache = new KeyvAdapter(new Keyv(new KeyvRedis(process.env.CACHE_URL)));
const server = new ApolloServer({
  cache,
  plugins: [responseCachePlugin({ generateCacheKey: ({ contextValue }) => contextValue.key })],
  typeDefs: 'type Query { page(id: ID!): String } type Mutation { edit(id: ID!): String }',
  resolvers: {
    Query: {
      page(_, { id }, { headers }, { cacheControl }) {
        cacheControl.setCacheHint({ maxAge: +headers.ttl });
        return render(id, headers);
      },
    },
    Mutation: { edit: (_, { id }, { key }) => edit(id, () => cache.delete(`fqc:${key}`)) },
  },
});
await server.start();

const view = (query) => async (key, id, headers) => {
  const { body } = await server.executeOperation({ query, variables: { id } }, { contextValue: { key, headers } });
  if (body.singleResult.errors) throw new Error(body.singleResult.errors[0].message);
  return body.singleResult.data.text;
};

serve({ read: view('query ($id: ID!) { text: page(id: $id) }'), edit: view('mutation ($id: ID!) { text: edit(id: $id) }') });
