// A NestJS site with CacheInterceptor, over cache-manager, Keyv and node-redis. It calls the decorators, so it needs no compiler.

import 'reflect-metadata';
import KeyvRedis from '@keyv/redis';
import { CACHE_MANAGER, CacheInterceptor, CacheKey, CacheModule, CacheTTL } from '@nestjs/cache-manager';
import { Controller, Get, Inject, Module, Req, UseInterceptors } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { edit, render, untilStart } from './articles.mjs';

const keyOf = ({ params }) => `page:${params.section}:${params.id}`;
const requestOf = (context) => context.switchToHttp().getRequest();

class Pages {
  constructor(cache) {
    this.cache = cache;
  }

  read(request) {
    return render(request.params.id, request.headers);
  }

  edit(request) {
    return edit(request.params.id, () => this.cache.del(keyOf(request)));
  }
}

function route(view, ...decorators) {
  Req()(Pages.prototype, view, 0);
  Reflect.decorate([Get(`${view}/:section/:id`), ...decorators], Pages.prototype, view,
    Object.getOwnPropertyDescriptor(Pages.prototype, view));
}

route('read', UseInterceptors(CacheInterceptor), CacheKey((context) => keyOf(requestOf(context))),
  CacheTTL((context) => requestOf(context).headers.ttl * 1000));
route('edit');
Inject(CACHE_MANAGER)(Pages, undefined, 0);
Controller()(Pages);

class Site {}
Module({ imports: [CacheModule.register({ stores: [new KeyvRedis(process.env.CACHE_URL)] })], controllers: [Pages] })(Site);

const application = await NestFactory.create(Site, { logger: ['error'] });
application.use((request, _, next) => untilStart(request.headers).then(() => next()));
await application.listen(process.env.PORT, '127.0.0.1');
