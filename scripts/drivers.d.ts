// The examples get these packages from `drivers.npm`.
declare module "bullmq";
declare module "ioredis";
